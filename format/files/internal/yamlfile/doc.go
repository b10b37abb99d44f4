// Package yamlfile converts YAML to the JSON that is imported in its place.
//
// ToJSON checks the size of the file and parses it (yaml.go), and then writes its nodes as JSON
// (convert.go). Package jsonfile turns that JSON into records.
package yamlfile
