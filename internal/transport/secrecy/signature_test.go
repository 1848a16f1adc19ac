package secrecy

import (
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // as in the signature
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func isAccepted(method, target, body, header string) bool {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set(SignatureHeader, header)
	s, err := Read(r)
	if s == nil || err != nil {
		return false
	}
	mac := hmac.New(sha1.New, []byte("secret"))
	mac.Write(s.Text)
	_, err = io.ReadAll(r.Body)
	return err == nil && s.AccessKey == "a user" && hmac.Equal(mac.Sum(nil), s.MAC)
}

func TestASignatureIsForOneRequestAndSomeMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const target = "/api/v1/topics?a=1"
		r := httptest.NewRequest(http.MethodPost, "/behind-a-proxy"+target, nil)
		Sign(r, []byte("{}"), "a user", "secret")
		header := r.Header.Get(SignatureHeader)
		require.True(t, isAccepted(http.MethodPost, target, "{}", header))
		for _, other := range [][3]string{
			{http.MethodPut, target, "{}"}, {http.MethodPost, "/api/v1/groups?a=1", "{}"}, {http.MethodPost, target + "0", "{}"},
			{http.MethodPost, target, "[]"}, {http.MethodPost, target, ""},
		} {
			require.False(t, isAccepted(other[0], other[1], other[2], header), other)
		}
		<-time.After(maxSkew + time.Second)
		require.False(t, isAccepted(http.MethodPost, target, "{}", header))
	})
}

func FuzzSignatureHeader(f *testing.F) {
	for _, header := range []string{"", "a", "a%20user 1 00 00", "% -9223372036854775808 0 x"} {
		f.Add(header)
	}
	f.Fuzz(func(t *testing.T, header string) { require.False(t, isAccepted(http.MethodGet, "/", "", header)) })
}
