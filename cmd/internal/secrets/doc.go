// Package secrets encrypts values with the user's identity, and finds and counts the secrets of a database.
package secrets
