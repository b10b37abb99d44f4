package store

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"

	"kvsh/engine"
)

// An Address names a database on one or more servers. It is the parsed form of
//
//	SCHEME://[USER@]HOST[:PORT][,HOST[:PORT]...]/NAME[?OPTION=VALUE&...]
type Address struct {
	Scheme  string
	User    string
	Hosts   []string // with their ports
	Name    string
	Options url.Values
}

// ParseAddress parses an address. A host without a port gets defaultPort. options are the names of
// the options that are allowed. An address with a password is refused, so a caller that accepts
// passwords must call CutPassword first.
func ParseAddress(address, defaultPort string, options ...string) (*Address, error) {
	scheme, userinfo, hostList, rest := cutAuthority(address)
	if strings.Contains(userinfo, ":") {
		return nil, &Error{"other users can see a password in an argument: set KVSH_PASSWORD", engine.ErrInvalid}
	}

	path, query, _ := strings.Cut(rest, "?")
	name, nameErr := url.PathUnescape(strings.Trim(path, "/"))
	user, userErr := url.PathUnescape(userinfo)
	values, queryErr := url.ParseQuery(query)
	hosts, hasAllHosts := parseHosts(hostList, defaultPort)
	isWellFormed := cmp.Or(nameErr, userErr, queryErr) == nil
	if !isWellFormed || !hasAllHosts || name == "" {
		return nil, &Error{address + " is not of the form " + scheme + "://HOST/NAME", engine.ErrInvalid}
	}

	for option := range values {
		if !slices.Contains(options, option) {
			return nil, &Error{address + " has the unknown option " + option, engine.ErrInvalid}
		}
	}
	return &Address{Scheme: scheme, User: user, Hosts: hosts, Name: name, Options: values}, nil
}

// parseHosts splits a list of hosts at its commas, and adds missing ports. It fails if a host is
// empty.
func parseHosts(list, defaultPort string) (hosts []string, ok bool) {
	for host := range strings.SplitSeq(list, ",") {
		if _, _, err := net.SplitHostPort(host); err != nil {
			host = net.JoinHostPort(strings.Trim(host, "[]"), defaultPort)
		}
		isOnlyPort := strings.HasPrefix(host, ":")
		if isOnlyPort {
			return nil, false
		}
		hosts = append(hosts, host)
	}
	return hosts, true
}

// CutPassword removes the password from an address, and returns it with its percent escapes
// decoded. If there is no password, or an escape is invalid, it returns the address unchanged and
// "".
func CutPassword(address string) (without, password string) {
	scheme, user, hosts, rest := cutAuthority(address)
	user, escaped, found := strings.Cut(user, ":")
	password, err := url.PathUnescape(escaped)
	if !found || err != nil {
		return address, ""
	}
	if user != "" {
		user += "@"
	}
	return scheme + "://" + user + hosts + rest, password
}

// cutAuthority splits SCHEME://[USERINFO@]HOSTS[REST], where REST begins with a slash or a question
// mark. net/url cannot do that, because it does not accept the ports of several hosts.
//
// A password may have an unescaped slash, as Base64 often does. So in redis://jo:a/b@host/app, the
// authority does not end after "jo:a", but after the host that follows the last "@".
func cutAuthority(address string) (scheme, userinfo, hosts, rest string) {
	scheme, afterScheme, _ := strings.Cut(address, "://")
	authority, rest := cutBeforePath(afterScheme)

	if strings.Contains(rest, "@") && endsInPassword(authority) {
		userinfo, afterUserinfo, _ := strings.CutLast(afterScheme, "@")
		hosts, rest = cutBeforePath(afterUserinfo)
		return scheme, userinfo, hosts, rest
	}

	userinfo, hosts, hasUserinfo := strings.CutLast(authority, "@")
	if !hasUserinfo {
		return scheme, "", authority, rest
	}
	return scheme, userinfo, hosts, rest
}

// endsInPassword reports whether an apparent authority stops in the middle of a password, as "jo:a"
// does. It assumes so if the text cannot be a list of hosts, because no host precedes its last
// colon or no port follows that colon.
func endsInPassword(authority string) bool {
	before, after, hasColon := strings.CutLast(authority, ":")
	isPasswordComplete := strings.Contains(after, "@")
	if !hasColon || isPasswordComplete {
		return false
	}
	if before == "" {
		return true
	}

	isPort := after != "" && strings.Trim(after, "0123456789") == ""
	isInHostList := strings.ContainsAny(after, "],") // as in "[::1]" and "a:1,b"
	return !isPort && !isInHostList
}

// cutBeforePath cuts a text before its first slash or question mark, if it has one.
func cutBeforePath(text string) (before, rest string) {
	i := strings.IndexAny(text, "/?")
	if i < 0 {
		return text, ""
	}
	return text[:i], text[i:]
}
