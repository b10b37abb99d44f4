// Package userfile handles the files that the user names: the input of import, the output of export, and the snapshot
// or database that restore and repair read from.
package userfile
