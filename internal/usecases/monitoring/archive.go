package monitoring

import (
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

const aboutArchive = "Archive"

func archiveFamilies() []family {
	total := func(name, help string, of func(*archiving.Service) *atomic.Int64) family {
		return family{heading: aboutArchive, name: name, help: help, kind: counter, shard: true, value: func(s *scrape) float64 { return float64(of(s.broker.Archive).Load()) }}
	}
	topics := perTopic("metaq_topic_archive_bytes", gauge, "Bytes of a topic in the archive, for the metrics-top largest topics.", func(t *sample.Topic) int64 { return t.ArchiveBytes })
	topics.heading = aboutArchive
	return []family{
		topics,
		now(aboutLog, "metaq_awaited_bytes", "Estimated bytes of the messages that retention leaves for groups, queues, bindings and the operator; 0 on a follower.",
			func(s *scrape) float64 { return float64(s.broker.Held().Bytes) }),
		now(aboutLog, "metaq_disk_refused_topics", "Topics whose sends are refused because they fill the disk.",
			func(s *scrape) float64 { return float64(s.broker.Held().Refused) }),
		now(aboutArchive, "metaq_retained_bytes", "Bytes that the shard's topics which outlive the log without an archive take on this disk, or are going to.",
			func(s *scrape) float64 { return float64(s.broker.RetainedBytes()) }),
		now(aboutArchive, "metaq_retained_use_ratio", "Part of retained-max-use that all shards of the node take; above 1, sends to those topics are refused.",
			func(s *scrape) float64 { return s.broker.RetainedUse().Use() }),
		now(aboutArchive, "metaq_archive_bytes", "Bytes of the shard's objects that have not expired, which each of its replicas reports.",
			func(s *scrape) float64 { return float64(s.broker.Archive.Health().Bytes) }),
		now(aboutArchive, "metaq_archive_waiting_seconds", "Time since the oldest segment with messages to upload was filled; 0 if there is none.",
			func(s *scrape) float64 { return s.broker.Archive.Health().Waiting.Seconds() }),
		now(aboutArchive, "metaq_archive_failing", "1 while uploads, deletions or reads fail.",
			func(s *scrape) float64 { return float64(min(len(s.broker.Archive.Health().Problem), 1)) }),
		total("metaq_archive_uploads_total", "Objects stored.", func(a *archiving.Service) *atomic.Int64 { return &a.Uploads }),
		total("metaq_archive_uploaded_bytes_total", "Bytes of these objects.", func(a *archiving.Service) *atomic.Int64 { return &a.UploadedBytes }),
		total("metaq_archive_reads_total", "Ranged reads of objects.", func(a *archiving.Service) *atomic.Int64 { return &a.Reader().Requests }),
		total("metaq_archive_read_bytes_total", "Bytes that these reads have fetched.", func(a *archiving.Service) *atomic.Int64 { return &a.Reader().Bytes }),
		total("metaq_archive_deletions_total", "Objects deleted.", func(a *archiving.Service) *atomic.Int64 { return &a.Deletions }),
	}
}
