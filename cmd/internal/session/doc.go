// Package session holds the state that commands share: the streams, the settings, the open store and the current
// transaction. It prints rows, turns errors into messages, hints and exit statuses, and finds the backups of a database.
// Commands write results to Session.Data and everything else to Session.Notes.
package session
