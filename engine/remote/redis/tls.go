package redis

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
)

// tlsConfig returns the TLS settings for the server or sentinel at addr.
//
// An address that is not in the database's URL comes from a cluster's redirect or from a sentinel.
// It is usually an IP address, which few certificates list. So for such an address, a certificate
// for any host of the URL is accepted too.
func (c *client) tlsConfig(addr string) *tls.Config {
	config := c.secure.Clone()
	config.ServerName = hostOf(addr)
	if slices.Contains(c.hosts, addr) {
		return config
	}

	// The built-in verification accepts only one name. So turn it off, and make the same checks in
	// VerifyConnection, against a name that the certificate matches if there is one.
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		leaf := state.PeerCertificates[0]
		options := x509.VerifyOptions{DNSName: hostOf(addr), Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
		for _, host := range c.hosts {
			if leaf.VerifyHostname(hostOf(host)) == nil {
				options.DNSName = hostOf(host)
			}
		}

		for _, intermediate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(intermediate)
		}
		if _, err := leaf.Verify(options); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
	}
	return config
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}
