package store

import (
	"net"
	"net/url"
	"slices"
	"strings"

	"kvsh/engine"
)

// An Address names a database on servers: SCHEME://[USER@]HOST[:PORT][,HOST[:PORT]...]/NAME[?OPTION=VALUE&...]
type Address struct {
	Scheme  string
	User    string
	Hosts   []string // with their ports
	Name    string
	Options url.Values
}

// cutAuthority cuts an address into what comes before the hosts, the hosts and the rest. net/url does not accept the ports
// of several hosts.
func cutAuthority(address string) (scheme, user, hosts, rest string) {
	scheme, rest, _ = strings.Cut(address, "://")
	end := strings.IndexAny(rest+"/", "/?")
	if at := strings.LastIndexByte(rest, '@'); at > end && endsInPassword(rest[:end]) {
		end = at + strings.IndexAny(rest[at:]+"/", "/?")
	}
	hosts, rest = rest[:end], rest[end:]
	at := strings.LastIndexByte(hosts, '@') + 1
	return scheme, strings.TrimSuffix(hosts[:at], "@"), hosts[at:], rest
}

// endsInPassword reports whether text cannot be a list of hosts, because what follows its last colon is no port. That is so if a
// password has an unescaped slash, as Base64 often does.
func endsInPassword(text string) bool {
	colon := strings.LastIndexByte(text, ':')
	after := text[colon+1:]
	isPort := after != "" && strings.Trim(after, "0123456789") == ""
	return !strings.Contains(after, "@") && (colon == 0 || (colon > 0 && !isPort && !strings.ContainsAny(after, "],")))
}

// ParseAddress reads an address. A host without a port gets defaultPort. options are the names of those that are allowed.
func ParseAddress(address, defaultPort string, options ...string) (*Address, error) {
	scheme, user, hosts, rest := cutAuthority(address)
	if strings.Contains(user, ":") {
		return nil, &Error{"other users can see a password in an argument: set KVSH_PASSWORD", engine.ErrInvalid}
	}

	path, query, _ := strings.Cut(rest, "?")
	name, err := url.PathUnescape(strings.Trim(path, "/"))
	a := &Address{Scheme: scheme, Name: name}
	if err == nil {
		a.User, err = url.PathUnescape(user)
	}
	if err == nil {
		a.Options, err = url.ParseQuery(query)
	}

	for host := range strings.SplitSeq(hosts, ",") {
		full := host
		if _, _, err := net.SplitHostPort(host); err != nil {
			full = net.JoinHostPort(strings.Trim(host, "[]"), defaultPort)
		}
		if strings.HasPrefix(full, ":") {
			name = ""
		}
		a.Hosts = append(a.Hosts, full)
	}

	if err != nil || name == "" {
		return nil, &Error{address + " is not of the form " + scheme + "://HOST/NAME", engine.ErrInvalid}
	}
	for option := range a.Options {
		if !slices.Contains(options, option) {
			return nil, &Error{address + " has the unknown option " + option, engine.ErrInvalid}
		}
	}
	return a, nil
}

// CutPassword removes the password from an address.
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
