// Package userfile opens the files that the user names for import and export.
//
// For an import, [OpenImport] opens the input, and [WithHint] adds to an error the commands that
// would import the file. For an export, [Replace] writes a file so that a failure leaves the old
// content in place, and [HasOtherFormat] tells whether that content is more than an earlier
// export.
package userfile
