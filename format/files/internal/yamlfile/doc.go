// Package yamlfile converts YAML to the JSON that is imported in its place.
package yamlfile
