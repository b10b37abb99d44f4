// Package listing turns the fields of the selected keys into sorted rows, for list and for the export of a table.
package listing
