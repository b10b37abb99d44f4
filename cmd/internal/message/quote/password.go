package quote

import (
	"regexp"
	"strings"
	"sync"
)

// A message may quote a URL that the user typed, including a malformed one, so passwords are found
// with regular expressions instead of a URL parser:
//
//	valkey://jo:secret@host:1/app     valkey://jo:***@host:1/app
//	redis://:se/cr@et@host/app        redis://:***@host/app
//	https:/jo:secret@host             https:/jo:***@host
//	redis://host/app?password=secret  redis://host/app?password=***
//	redis://host:6379/app@night       unchanged, because 6379 is a port

// These patterns match the parts of a URL.
const (
	// scheme matches the end of any scheme with "://", or a well-known scheme with ":/". A URL that
	// was taken for a path gets cleaned and loses a slash, and only a well-known scheme tells it
	// from a key such as visits:/login:jo@example.org.
	scheme = `(?:\w://|\b(?i:https?|s?ftps?|rediss?|valkeys?|etcds?|s3|postgres\w*|mysql|mongodb|amqps?):/)`

	// userOrHost matches one character of a user or host name. It excludes the characters that end
	// a URL in JSON or CSV, so that a later email address is left alone.
	userOrHost = `[^:/?,"\s\[]`

	// hostAndPort matches the start of redis://host:6379/app@night, which has no password.
	hostAndPort = scheme + userOrHost + `+:\d+(?:,[^@/\s]*)?(?:[/?]|\\?")`

	beforePassword = scheme + userOrHost + `*:`

	// password matches up to the last @ of the word, because people leave a / or an @ in a password
	// unescaped. If that word has no @, the password may contain spaces.
	password = `\S+|[^\s\d][^@\n]*`
)

var (
	// userPassword matches a URL up to the @ after its password, and captures the text before the
	// password. It tries hostAndPort first, so that a port is not taken for a password. Such a
	// match captures nothing.
	userPassword = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(hostAndPort + `|(` + beforePassword + `)(?:` + password + `)@`)
	})

	// optionPassword matches a query parameter whose name ends in "password". It leaves out the
	// quote and the colon that may follow a URL in a message.
	optionPassword = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)([?&]\w*password=)[^&\s]*[^&\s":]`)
	})
)

// HidePasswords replaces the password of each URL in a message with ***. Do not use it on results,
// or on a suggested command, which would then use the stars.
func HidePasswords(text string) string {
	if !strings.Contains(text, ":/") {
		return text
	}
	text = userPassword().ReplaceAllStringFunc(text, func(found string) string {
		start := userPassword().FindStringSubmatch(found)[1]
		if start == "" { // a host and a port
			return found
		}
		return start + "***@"
	})
	return optionPassword().ReplaceAllString(text, "$1***")
}

// HasPassword reports whether text contains a URL with a password.
func HasPassword(text string) bool { return HidePasswords(text) != text }

// beforeCut hides the passwords in a word that is long enough to be truncated. That has to happen
// first, because truncation may remove the @ by which HidePasswords recognizes a password.
func beforeCut(word string) string {
	if len(word) <= maxWord {
		return word
	}
	return HidePasswords(word)
}
