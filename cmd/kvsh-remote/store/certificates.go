package store

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"strings"
	"time"

	"kvsh/engine"
)

// Certificates returns the settings of TLS. The variables KVSH_TLS_CACERT, KVSH_TLS_CERT and KVSH_TLS_KEY name files in PEM. If
// one is not set, variables with other prefixes count, such as ETCDCTL_CACERT. The key can be in the file of the certificate.
func Certificates(others ...string) (*tls.Config, error) {
	find := func(name string) (variable, file string) {
		for _, prefix := range append([]string{"KVSH_TLS_"}, others...) {
			if file = os.Getenv(prefix + name); file != "" {
				return prefix + name, file
			}
		}
		return "KVSH_TLS_" + name, ""
	}

	c := &tls.Config{}
	if variable, file := find("CACERT"); file != "" {
		pem, err := os.ReadFile(file)
		c.RootCAs = x509.NewCertPool()
		if err == nil && !c.RootCAs.AppendCertsFromPEM(pem) {
			err = errors.New(file + " has no certificates")
		}
		if err != nil {
			return nil, &Error{variable + ": " + err.Error(), engine.ErrInvalid}
		}
	}

	certVariable, cert := find("CERT")
	keyVariable, key := find("KEY")
	if cert != "" || key != "" {
		pair, err := tls.LoadX509KeyPair(cert, cmp.Or(key, cert))
		if err != nil {
			return nil, &Error{certVariable + " and " + keyVariable + ": " + err.Error(), engine.ErrInvalid}
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// NoTLS returns why a server refuses to use TLS with this client, or nil. err is why the first request failed: if a server
// refuses after the handshake, that may only say that the request could not be written.
func NoTLS(server string, c *tls.Config, err error) error {
	if strings.Contains(err.Error(), "tls: ") {
		return err
	}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: Patience}, "tcp", server, c)
	if err != nil {
		return nil
	}
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(Patience))
	if _, err = conn.Read(make([]byte, 1)); err != nil && strings.Contains(err.Error(), "tls: ") {
		return err
	}
	return nil
}
