package ui

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"html/template"
	"io"
	"net/http"
	"path"
	"regexp"
	"sync"
)

// Policy is the content security policy that pages need.
const Policy = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

//go:embed page.html
var markup string

//go:embed assets
var assets embed.FS

// mediaTypes maps file extensions to media types. The system's table may be wrong, and browsers would then refuse the file.
var mediaTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

// templates are parsed on first use, to keep the server's start short. Their indentation is not sent.
var templates = sync.OnceValue(func() *template.Template {
	compact := regexp.MustCompile(`\n\s*`).ReplaceAllString(markup, "")
	return template.Must(template.New("page").Funcs(template.FuncMap{"clip": Clip, "version": version}).Parse(compact))
})

// version returns a value that changes whenever the assets change, so that browsers can cache them.
var version = sync.OnceValue(func() string {
	sum := sha256.New()
	files, _ := assets.ReadDir("assets") // embedded files can be read
	for _, f := range files {
		content, _ := assets.ReadFile("assets/" + f.Name())
		sum.Write(content)
	}
	return hex.EncodeToString(sum.Sum(nil)[:4])
})

// Render writes a page as an HTML document, in which direction marks and control characters are visible and have no effect.
func Render(w io.Writer, f *Frame, p *Page) error {
	var page bytes.Buffer
	fold(p.Blocks, &f.Words)
	err := templates().Execute(&page, struct {
		*Frame
		*Page
	}{f, p})
	if err == nil {
		_, err = w.Write(reveal(page.Bytes()))
	}
	return err
}

// ServeAsset serves the files that pages refer to as assets/NAME below [Frame.Root].
func ServeAsset(w http.ResponseWriter, r *http.Request) {
	content, err := assets.ReadFile("assets/" + path.Base(r.URL.Path))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", mediaTypes[path.Ext(r.URL.Path)])
	if r.URL.RawQuery == version() {
		w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	}
	w.Write(content)
}
