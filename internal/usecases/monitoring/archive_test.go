package monitoring

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// scrapeOfAnArchive returns the metrics of a broker that has uploaded objects.
func scrapeOfAnArchive(t *testing.T) string {
	b, conf := openBroker(t, vfs.NewMem()), broker.Defaults()
	conf.Archive, conf.RetentionBytes, conf.RetentionPeriod = objectstore.Folder(vfs.NewMem(), "archive"), 1<<20, 5*time.Millisecond
	b.Configure(conf)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- b.Run(ctx) }()
	defer func() { cancel(); <-ended; require.NoError(t, b.Close()) }()
	kept := map[string]string{"+" + entry.AttributeRetentionTime: "forever"}
	require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{Name: "Audit", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: kept}))
	for range 40 {
		_, err := b.Send(ctx, tester, &sending.Request{Topic: []byte("Audit"), Body: make([]byte, 60<<10), MaxReconsume: -1})
		require.NoError(t, err)
	}
	uploaded := regexp.MustCompile(`(?s)metaq_topic_archive_bytes{[^}]*topic="Audit"} [1-9]`)
	var text string
	require.Eventually(t, func() bool {
		text = ask(newExporter(b, Config{MaxLags: 1, Top: 1})).Body.String()
		return uploaded.MatchString(text)
	}, time.Minute, 10*time.Millisecond)
	return text
}
