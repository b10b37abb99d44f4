package storetest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Certificate writes a self-signed certificate for 127.0.0.1 and its private key to temporary PEM
// files. The certificate can serve as the authority, as the server's and as the client's.
func Certificate(t testing.TB) (certFile, keyFile string) {
	t.Helper()
	return CertificateFor(t, "127.0.0.1")
}

// CertificateFor is Certificate for any host name or IP address.
func CertificateFor(t testing.TB, host string) (certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		c.IPAddresses = []net.IP{ip}
	} else {
		c.DNSNames = []string{host}
	}

	signed, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	write := func(name, kind string, bytes []byte) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: bytes}), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	return write("cert.pem", "CERTIFICATE", signed), write("key.pem", "PRIVATE KEY", secret)
}

// Certificates checks a client against a server that requires client certificates. A write must
// succeed if the KVSH_TLS_ variables name the files cert and key. Without the authority, or without
// the client's certificate, the error must name the server and the variables to set. The function
// set must open a new connection and write to a database on that server.
func Certificates(t *testing.T, cert, key, server string, set func() error) {
	t.Helper()
	for _, c := range []struct{ authority, cert, key, want string }{
		{"", "", "", "has a certificate of an unknown authority: KVSH_TLS_CACERT can name the file of that authority"},
		{cert, "", "", "accepts only clients with a certificate that it knows: set KVSH_TLS_CERT and KVSH_TLS_KEY"},
		{cert, cert, key, ""},
	} {
		t.Setenv("KVSH_TLS_CACERT", c.authority)
		t.Setenv("KVSH_TLS_CERT", c.cert)
		t.Setenv("KVSH_TLS_KEY", c.key)
		err := set()
		if (c.want == "" && err != nil) || (c.want != "" && (err == nil || err.Error() != server+" "+c.want)) {
			t.Errorf("with %+v, Set() = %v, want %q", c, err, c.want)
		}
	}
}
