// Package settings reads .env, INI and Java properties files, and writes .env files.
package settings
