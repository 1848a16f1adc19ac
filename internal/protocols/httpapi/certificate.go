package httpapi

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/metaqio/metaq/internal/transport/remoting"
)

// ClientCertificate is what the receiving node found in a client's certificate. It is forwarded separately from the headers, because a
// client can forge any header.
type ClientCertificate struct {
	Name    string // the common name, if the certificate is valid
	Problem string // why the certificate is invalid
}

type certificateKey struct{}

// certificateOf returns the certificate that counts for a request, on any node.
func certificateOf(r *http.Request) ClientCertificate {
	if forwarded, ok := r.Context().Value(certificateKey{}).(ClientCertificate); ok {
		return forwarded
	}
	name, problem := remoting.CertifiedName(r.Context())
	switch {
	case name == "" && problem == nil, actsForOthers(r), strings.HasPrefix(r.URL.Path, ConsolePrefix):
		return ClientCertificate{}
	case problem != nil:
		return ClientCertificate{Problem: problem.Error()}
	}
	return ClientCertificate{Name: name}
}

func withCertificate(ctx context.Context, c ClientCertificate) context.Context {
	return context.WithValue(ctx, certificateKey{}, c)
}

// actsForOthers reports whether the owner of the connection may not have chosen the request. A browser sends its certificate also for the pages of
// other sites, and a proxy for all its clients.
func actsForOthers(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" && site != "none" {
		return true
	}
	if origin := r.Header.Get("Origin"); origin != "" {
		if u, err := url.Parse(origin); err != nil || u.Scheme != "https" || u.Host != r.Host {
			return true
		}
	}
	return r.Header["Forwarded"] != nil || r.Header["X-Forwarded-For"] != nil || r.Header["X-Real-Ip"] != nil
}
