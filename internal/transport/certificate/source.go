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
	"sync"
	"time"
)

// rereadPeriod is how old the content of the files may be when it is used.
const rereadPeriod = time.Second

// Source has a server's certificate. Any goroutine may use it. A nil Source has none.
type Source struct {
	load  func() (*tls.Certificate, error)
	files bool
	log   *slog.Logger

	mu      sync.Mutex // guards the following
	current *tls.Certificate
	readAt  time.Time
	problem string // of the last reading
}

// FromFiles reads a certificate with its chain, and its key. Both files are read again while the server runs. If they are unusable then, for example
// because only one has been replaced yet, the last certificate stays.
func FromFiles(certFile, keyFile string, log *slog.Logger) (*Source, error) {
	s := &Source{load: func() (*tls.Certificate, error) { return readPair(certFile, keyFile) }, files: true, log: log, readAt: time.Now()}
	var err error
	if s.current, err = s.load(); err != nil {
		return nil, err
	}
	return s, nil
}

// SelfSigned makes a certificate for trials when the first client asks for it. It is kept only in memory.
func SelfSigned() *Source { return &Source{load: selfSign} }

// Config is the TLS configuration of a server; nil without a certificate.
func (s *Source) Config() *tls.Config {
	if s == nil {
		return nil
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.get() }}
}

// Expires is when the certificate from the files ends; zero if there are no files.
func (s *Source) Expires() time.Time {
	if s == nil || !s.files {
		return time.Time{}
	}
	c, _ := s.get() // FromFiles has read one
	return c.Leaf.NotAfter
}

func (s *Source) get() (_ *tls.Certificate, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.current == nil:
		s.current, err = s.load()
	case s.files && time.Since(s.readAt) >= rereadPeriod:
		s.reread()
	}
	return s.current, err
}

// reread takes the certificate that the files have now. REQUIRES: mu.
func (s *Source) reread() {
	next, err := s.load()
	if s.readAt = time.Now(); err != nil {
		if logged := s.problem; logged != err.Error() {
			s.log.Warn("the certificate files cannot be used; the last certificate stays", "error", err)
		}
		s.problem = err.Error()
		return
	}
	if !next.Leaf.Equal(s.current.Leaf) {
		s.log.Info("the certificate was replaced", "expires", next.Leaf.NotAfter)
	}
	s.current, s.problem = next, ""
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
