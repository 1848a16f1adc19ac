package monitoring

import (
	"compress/gzip"
	"net/http"
	"strings"
	"sync"
)

type zipping struct {
	http.ResponseWriter
	zip *gzip.Writer
}

// Write implements http.ResponseWriter.
func (z zipping) Write(p []byte) (int, error) { return z.zip.Write(p) }

// zipQuickly answers Prometheus at gzip's fastest level: promhttp's own takes longer than the rest of a scrape. Clients that weigh their
// encodings are left to next.
func zipQuickly(next http.Handler) http.Handler {
	writers := &sync.Pool{New: func() any {
		zip, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
		return zip
	}}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if accepted := r.Header.Get("Accept-Encoding"); !strings.Contains(accepted, "gzip") || strings.Contains(accepted, ";") {
			next.ServeHTTP(w, r)
			return
		}
		zip := writers.Get().(*gzip.Writer)
		defer writers.Put(zip)
		zip.Reset(w)
		r = r.Clone(r.Context())
		r.Header.Del("Accept-Encoding")
		w.Header().Set("Content-Encoding", "gzip")
		next.ServeHTTP(zipping{w, zip}, r)
		_ = zip.Close() // it fails only if the client is gone
	})
}
