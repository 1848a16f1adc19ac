package certificate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"
)

// Source has a server's certificate, and the authorities of its clients. Any goroutine may use it. A nil Source has none.
type Source struct {
	get     func() (*tls.Certificate, error)
	files   bool
	clients *reloader[*x509.CertPool] // nil: clients are not asked for certificates
}

// FromFiles reads a certificate with its chain, and its key. Both files are read again while the server runs. If they are unusable then, for example
// because only one has been replaced yet, the last certificate stays.
func FromFiles(certFile, keyFile string, log *slog.Logger) (*Source, error) {
	pair, err := newReloader(log, func() (*tls.Certificate, error) { return readPair(certFile, keyFile) }, func(last, next *tls.Certificate) {
		if !next.Leaf.Equal(last.Leaf) {
			log.Info("the certificate was replaced", "expires", next.Leaf.NotAfter)
		}
	})
	if err != nil {
		return nil, err
	}
	return &Source{get: func() (*tls.Certificate, error) { return pair.get(), nil }, files: true}, nil
}

// SelfSigned makes a certificate for trials when the first client asks for it. It is kept only in memory.
func SelfSigned() *Source { return &Source{get: sync.OnceValues(selfSign)} }

// Config is the TLS configuration of a server; nil without a certificate.
func (s *Source) Config() *tls.Config {
	if s == nil {
		return nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.get() }}
	base := config.Clone()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		current := base.Clone()
		if slices.Contains(hello.SupportedProtos, "h2") && !slices.Contains(hello.SupportedProtos, "http/1.1") { // gRPC; browsers stay with HTTP/1.1
			current.NextProtos = []string{"h2"}
		}
		if s.clients != nil {
			// The handshake checks that the client has the certificate's key. VerifyClient checks the rest: an alert could not say what to do.
			current.ClientAuth, current.ClientCAs = tls.RequestClientCert, s.clients.get()
		}
		return current, nil
	}
	return config
}

// Expires is when the certificate from the files ends; zero if there are no files.
func (s *Source) Expires() time.Time {
	if s == nil || !s.files {
		return time.Time{}
	}
	c, _ := s.get() // FromFiles has read one
	return c.Leaf.NotAfter
}

// Lacks reports whether there is a certificate from files, and it is not valid for a host.
func (s *Source) Lacks(host string) bool {
	if s == nil || !s.files {
		return false
	}
	c, _ := s.get() // FromFiles has read one
	return c.Leaf.VerifyHostname(host) != nil
}

func selfSign() (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make a key: %w", err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "metaq self-signed"}, NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(10, 0, 0),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("make a certificate: %w", err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
