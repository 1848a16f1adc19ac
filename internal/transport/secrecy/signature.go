package secrecy

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // the server stores its keys for this HMAC, which RocketMQ's clients use
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// SignatureHeader has the signature of a request. Authorization stays free for a proxy.
const SignatureHeader = "Metaq-Signature"

// maxSkew bounds the difference of the clocks, and so the time in which a recorded request can be repeated.
const maxSkew = 15 * time.Minute

// belowAPI removes the prefix of the API from a path, and with it the prefix that a proxy takes away.
func belowAPI(path string) string {
	if _, below, ok := strings.Cut(path, "/api/v1/"); ok {
		return "/" + below
	}
	return path
}

func signedText(r *http.Request, seconds string, bodySum []byte) []byte {
	return fmt.Appendf(nil, "%s\n%s\n%s\n%s\n%x", r.Method, belowAPI(r.URL.Path), r.URL.RawQuery, seconds, bodySum)
}

// Sign signs the method, the path, the query and the body of a request.
func Sign(r *http.Request, body []byte, accessKey, secret string) {
	seconds, bodySum, mac := strconv.FormatInt(time.Now().Unix(), 10), sha256.Sum256(body), hmac.New(sha1.New, []byte(secret))
	mac.Write(signedText(r, seconds, bodySum[:]))
	r.Header.Set(SignatureHeader, fmt.Sprintf("%s %s %x %x", url.PathEscape(accessKey), seconds, bodySum, mac.Sum(nil)))
}

// Signature claims that a key of a user has signed a text.
type Signature struct {
	AccessKey string
	Text, MAC []byte
}

var errOtherBody = errors.New("it is not the body that was signed")

// Read returns the signature of a request, or nil if there is none. It makes the request's body fail at its end unless that was signed.
func Read(r *http.Request) (*Signature, error) {
	fields := strings.Fields(r.Header.Get(SignatureHeader))
	if len(fields) == 0 {
		return nil, nil
	}
	malformed := fmt.Errorf("the header %s is not USER SECONDS SHA256 HMAC", SignatureHeader)
	if len(fields) != 4 {
		return nil, malformed
	}
	var errs [4]error
	var s Signature
	var seconds int64
	var bodySum []byte
	s.AccessKey, errs[0] = url.PathUnescape(fields[0])
	seconds, errs[1] = strconv.ParseInt(fields[1], 10, 64)
	bodySum, errs[2] = hex.DecodeString(fields[2])
	s.MAC, errs[3] = hex.DecodeString(fields[3])
	switch skew, empty := time.Since(time.Unix(seconds, 0)).Abs(), sha256.Sum256(nil); {
	case errors.Join(errs[:]...) != nil:
		return nil, malformed
	case skew > maxSkew:
		return nil, fmt.Errorf("the time of the signature differs from the server's by %v, and the limit is %v: set the clock", skew.Round(time.Second), maxSkew)
	case r.ContentLength == 0 && !bytes.Equal(bodySum, empty[:]):
		return nil, errors.New("the body that was signed is missing")
	}
	s.Text, r.Body = signedText(r, fields[1], bodySum), &signedBody{r.Body, sha256.New(), bodySum}
	return &s, nil
}

type signedBody struct {
	io.ReadCloser
	read   hash.Hash
	signed []byte
}

func (b *signedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read.Write(p[:n])
	if errors.Is(err, io.EOF) && !bytes.Equal(b.read.Sum(nil), b.signed) {
		err = errOtherBody
	}
	return n, err
}
