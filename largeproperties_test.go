package metaq_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq"
	"github.com/metaqio/metaq/client"
)

// The first large property raises the data format version. Only a data folder on a real disk has such a version.
func TestTheFirstLargePropertyKeepsTheOrderOfAsynchronousSends(t *testing.T) {
	b := start(t, metaq.Options{Dir: t.TempDir()})
	require.Equal(t, "0", sendAndGetOffset(t, b))
	c, err := client.New(b.Addr(), client.WithTimeout(time.Minute))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)
	_, err = p.Send(t.Context(), &client.Message{Topic: "T", Body: []byte("connects")})
	require.NoError(t, err)

	sizes := []int{40_000, 1, 40_000, 1}
	offsets, errs := make([]int64, len(sizes)), make([]error, len(sizes))
	var answered sync.WaitGroup
	for i, size := range sizes {
		m := &client.Message{Topic: "T", OrderKey: "k", Body: []byte("x"), Properties: map[string]string{"trace": strings.Repeat("x", size)}}
		answered.Add(1)
		p.SendAsync(t.Context(), m, func(s client.Sent, err error) {
			defer answered.Done()
			offsets[i], errs[i] = s.Offset, err
		})
	}
	answered.Wait()
	require.Equal(t, make([]error, len(sizes)), errs)
	require.Equal(t, []int64{2, 3, 4, 5}, offsets)
}
