// Package settings reads .env, INI and Java properties files, and writes .env files.
//
// Programs disagree about the details of these formats. Each reader mostly follows one well-known
// program (sh, Python's configparser and java.util.Properties), and tells the user about lines that
// may have been meant differently.
package settings
