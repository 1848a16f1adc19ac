package console

import (
	"mime"
	"net/http"
	"time"
)

// download answers with a file. Its headers are set with the first bytes, so that an error before them can still be a page.
type download struct {
	w     http.ResponseWriter
	name  string
	begun bool
}

func (v *view) download(name string) *download { return &download{w: v.w, name: name} }

func (d *download) Write(p []byte) (int, error) {
	if !d.begun {
		d.begun = true
		d.w.Header().Set("Content-Type", "application/octet-stream")
		d.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.name}))
	}
	_ = http.NewResponseController(d.w).SetWriteDeadline(time.Now().Add(pageTime)) // a long download may go on while it moves
	return d.w.Write(p)
}
