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

// Certificates returns the TLS configuration of a client. It reads the PEM files that these
// environment variables name:
//
//	KVSH_TLS_CACERT   the authorities to trust, in place of the system's
//	KVSH_TLS_CERT     the client's certificate
//	KVSH_TLS_KEY      the client's private key, unless it is in the file of the certificate
//
// others are further prefixes, which are tried in order for a variable that is not set. For
// example, with "ETCDCTL_", ETCDCTL_CACERT stands in for KVSH_TLS_CACERT.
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

// NoTLS finds out whether TLS is the reason why the first request on a connection has failed with
// err, which must not be nil. It returns the TLS error, or nil if it finds none.
//
// A server may reject the client's certificate after the client has finished its handshake, and err
// may then say only that the request could not be written. So NoTLS connects again, sends nothing,
// and waits for the server's alert.
func NoTLS(server string, c *tls.Config, err error) error {
	// crypto/tls has no exported type for most of its errors, so go by their text.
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
