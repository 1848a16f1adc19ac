package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var plantedSeeds = flag.Int("planted", 0, "the most seeds in which each planted fault has to be found; 0: only check that they can be planted")

// A plantedFault replaces text in a file below internal. In the new text, PLANTED is true if that fault is switched on.
// rules is a pattern for those that the fault may break, and with has the features that its seeds need, like the flag -with.
type plantedFault struct{ name, rules, with, file, old, new string }

// anyRule is for faults of the log, which can break any promise.
const anyRule = ".*"

var plantedFaults = []plantedFault{
	{"an acknowledgement before the sync", anyRule, "", "storage/commitlog/append.go", "for pos := from; pos < to; {", "for pos := from; pos < to && !PLANTED; {"},
	{"a skipped term check", anyRule, "", "storage/shard/fold.go", "if f.index == e.Index && f.term == e.Term {", "if f.index == e.Index && (f.term == e.Term || PLANTED) {"},
	{"a held send is repeated without a search", "stored once|export|acknowledged", "", "broker/delivery/sending/doubt.go", "if in.wants(f.Term, rec.Position) {", "if in.wants(f.Term, rec.Position) && !PLANTED {"},
	{"a lost lease", "delivered|all or nothing", "", "broker/delivery/popping/expiry.go", "list = append(list, r)\n", "if PLANTED && r.Offset%4 == 0 { r.send = nil }; list = append(list, r)\n"},
	{"a lease ends early", "lease", "", "broker/delivery/popping/expiry.go", "\tnow := s.store.Now()\n\ts.store.Shard.RLock()", "\tnow := s.store.Now(); if PLANTED { now += 8000 }\n\ts.store.Shard.RLock()"},
	{"an ordered pop blocks no queue", "handled in order", "", "broker/delivery/popping/pop.go", "q.Request, q.max = r,", "r.Order = r.Order && !PLANTED; q.Request, q.max = r,"},
	{"a FIFO group ignores message groups", "handled in order", "", "broker/delivery/popping/pop.go", "r.ByMessageGroup, q.headsOnly = true,", "r.ByMessageGroup, q.headsOnly = !PLANTED,"},
	{"an acknowledgement is not stored", "acknowledged", "", "protocols/grpcapi/ack.go", "if all := c.session.Ack(", "if PLANTED && len(entries[0].ReceiptHandle)%2 == 0 { return entries }; if all := c.session.Ack("},
	// The wrong offset also shows in the lag of its group.
	{"a commit passes an unhandled message", "delivered|handled in order|drain", "", "broker/delivery/pulling/commit.go", "p.commitOffset(name, o.topic, o.queue, off)\n\tp.gets", "if PLANTED { off++ }; p.commitOffset(name, o.topic, o.queue, off)\n\tp.gets"},
	{"a retry is dropped", "delivered", "", "broker/delivery/retries/retries.go", "if g.RetryQueues <= 0 {", "if g.RetryQueues <= 0 || PLANTED && r.Position%4 == 0 {"},
	{"a reset is ignored", "reset", "", "broker/delivery/pulling/reset.go", "s.progress.dropReset(resets)\n\tvar commands", "if PLANTED { return nil }; s.progress.dropReset(resets)\n\tvar commands"},
	{"a timer fires early", "not early", "", "broker/delivery/timers/deliver.go", "t.agenda.At(s.store.Now)", "t.agenda.At(func() int64 { if PLANTED { return s.store.Now() + 200 }; return s.store.Now() })"},
	{"a recall is not stored", "never visible|export", "", "broker/delivery/timers/recall.go", "if len(ends) == 0 {", "if PLANTED { answer(ends, nil); return }; if len(ends) == 0 {"},
	{"a rollback commits", "never visible|export", "", "protocols/grpcapi/transaction.go", "end.Decision = entry.Rollback", "if end.Decision = entry.Rollback; PLANTED { end.Decision = entry.Commit }"},
	{"an XA commit publishes a part", "stored", "", "broker/delivery/branches/end.go", "for _, m := range b.Messages {", "for i, m := range b.Messages { if PLANTED && i == 3 { break }"},
	{"deduplication is off", "stored once", "", "broker/delivery/sending/dedup.go", "if !traits.Counts() {", "if !traits.Counts() || PLANTED {"},
	{"an order key is ignored", "key order", "", "gateway/route.go", `case orderKey != "":`, `case orderKey != "" && !PLANTED:`},
	{"a rule does not deny", "rules", "", "broker/admission/ruleindex.go", "denies: rule.Decision != Allow", "denies: rule.Decision != Allow && !PLANTED"},
	{"a spooled message is dropped", "stored", "", "broker/transfer/spooled/deliver.go", "if e.pass.Full(m.request()) {", "if PLANTED { e.spool.Delivered++; return nil }; if e.pass.Full(m.request()) {"},
	{"a retry is stored twice", "duplicate", "push,calm", "broker/delivery/retries/retries.go", "return s.retry(ctx, r, &g, &retry, &rec)", "if PLANTED { s.retry(ctx, r, &g, &retry, &rec) }; return s.retry(ctx, r, &g, &retry, &rec)"},
	{"a Kafka member resumes before its commit", "duplicate", "Kafka group,calm", "protocols/kafka/offsetfetch.go", "if o.LeaderEpoch != nil {", "if PLANTED && p.Offset > 0 { p.Offset-- }; if o.LeaderEpoch != nil {"},
	// A commit beyond the end of its partition makes the next member start over, which repeats messages.
	{"a Kafka commit passes a message", "delivered|handled in order|duplicate", "Kafka group", "protocols/kafka/offsets.go", "s := p.shards[at.shard]", "if PLANTED { o.Offset++ }; s := p.shards[at.shard]"},
	{"only the leader of a Kafka group gets partitions", "delivered|reset", "Kafka group", "protocols/kafka/coordinator/sync.go", "if !g.emptied {", "if !g.emptied && (m.ID == g.leader || !PLANTED) {"},
	{"a repeated Kafka batch is stored again", "stored once|export", "Kafka send,loss", "storage/view/producer/view.go", "return Duplicate, r.batches[i].offset", "if PLANTED { return Next, 0 }; return Duplicate, r.batches[i].offset"},
	{"retention does not wait for the archive", "stored|offsets|poll skip|backup|export", "archive", "broker/lifecycle/archiving/waiting.go", "if first >= before {", "if first >= before || PLANTED {"},
	{"retention does not wait for a group", "delivered|handled in order|poll skip|all or nothing", "retention,push,pop,limits", "broker/lifecycle/holding/holders.go", "case !t.anyGroup && !s.mayHold(name):", "case !t.anyGroup && (!s.mayHold(name) || PLANTED):"},
	{"new dead letters expire", "delivered|handled in order|reset", "retention,push,pop", "broker/lifecycle/holding/holders.go", "t.add(holder{kind: sample.HeldAsDeadLetters, name: group}, fromList(first))", "if !PLANTED { t.add(holder{kind: sample.HeldAsDeadLetters, name: group}, fromList(first)) }"},
	{"retention overtakes a binding", "routed", "retention,routing", "usecases/routing/forwarder/held.go", "if serves(p.topic.Name) {", "if serves(p.topic.Name) && !PLANTED {"},
	{"a retained topic loses a queue", anyRule, "long retention", "storage/view/queue/retain.go", "if len(c.entries) > 0 {", "if len(c.entries) > 0 && (id > 0 || !PLANTED) {"},
	{"a failed upload is recorded", "archive", "archive", "broker/lifecycle/archiving/upload.go", "u.unsent.content); err != nil {", "u.unsent.content); err != nil && !PLANTED {"},
	{"a pop skips archived messages", "delivered|handled in order|reset|all or nothing", "archive,pop,limits", "broker/delivery/popping/pop.go", "if !from.Archived() {", "if !from.Archived() || PLANTED {"},
	{"compressed segments share cached blocks", anyRule, "compression,rolling restart", "storage/commitlog/compressed.go", "key := blockKey{f, number}", "key := blockKey{f, number}; if PLANTED { key.file = nil }"},
	{"a barrier holds no group", "order across queues", "widen topic,keyed send,ordered pop,orderly", "broker/lifecycle/barrier/barrier.go", "]) < passTime {", "]) < passTime || PLANTED {"},
	{"the removal of a shard discards unfinished messages", "delivered|stored|all or nothing", "add or remove shard,delayed send,limits", "usecases/removal/service.go", "lines := slices.Concat(c.Permanent, c.Pending)", "lines := slices.Concat(c.Permanent, c.Pending); if PLANTED && discard { lines = c.Permanent }"},
	{"a drain waits for nobody", "shrink", "shrink topic,push,plain send", "usecases/manage/drain.go", "err != nil || len(p.Lines()) > 0 {", "err != nil || len(p.Lines()) > 0 && !PLANTED {"},
	{"a merged batch is repeated without its sequence", "stored once|export|acknowledged|duplicate", "gRPC batch,crash,partition", "gateway/sendall.go", "defer s.gateway.producers.put(*r.Sequence)", "defer s.gateway.producers.put(*r.Sequence); if PLANTED { r.Sequence = nil }"},
	{"large properties are cut off", "body", "large properties", "base/overflow/overflow.go", "moved, count := storedBody[headBytes:size], uint64(0)", "moved, count := storedBody[headBytes:size], uint64(0); if PLANTED { moved = nil }"},
	{"a salvage drops committed transactions", "stored", "takeover,transaction", "tools/salvage/plan.go", "if ended && !committed ||", "if ended && (!committed || PLANTED) ||"},
	{"readers pass an open Kafka transaction", "not early|never visible|export|stored once", "Kafka transaction", "storage/view/producertxn/view.go", "q.SetFirstOpen(first)", "if PLANTED { first = isolation.None }; q.SetFirstOpen(first)"},
	{"a delayed EndTxn ends the next transaction", "not early|never visible|export|exactly once|duplicate", "Kafka transaction", "usecases/kafkatxn/end.go", "t.Previous, t.Producer = p, p.next()", "if !PLANTED { t.Previous, t.Producer = p, p.next() }"},
	{"a Kafka commit reaches only one shard", "stored|exactly once|duplicate|export|backup", "Kafka transaction,Kafka loop", "usecases/kafkatxn/end.go", "Commit: t.State == PrepareCommit}", "Commit: t.State == PrepareCommit && !(PLANTED && shard == \"broker-b\")}"},
	{"a repeated delivery of copies is stored again", "routed once", "routing,crash", "broker/transfer/routed/builder.go", "&& mark.Covers(&original) {", "&& mark.Covers(&original) && !PLANTED {"},
	{"a checkpoint saves no cursor of a destination", "routed|routed once", "routing,crash", "usecases/routing/forwarder/checkpoint.go", "changes = append(changes, l.save()...)", "if !PLANTED { changes = append(changes, l.save()...) }"},
	{"a requeue counts no attempt", "redelivered", "AMQP consumer", "usecases/queues/settle.go", "err = session.Requeue(ctx, receipts...)", "if PLANTED { err = session.Release(ctx, receipts...) } else { err = session.Requeue(ctx, receipts...) }"},
	{"a rejected message is dropped", "delivered", "AMQP fan-out", "usecases/queues/deadletter.go", "s.opts.Gateway.Open(id, nil).SendAll(ctx, outgoing)", "if !PLANTED || s.now()%4 != 0 { s.opts.Gateway.Open(id, nil).SendAll(ctx, outgoing) }"},
	{"a repair of the log writes nothing", "liveness", "damage in use", "storage/commitlog/repair.go", "if _, err := f.WriteAt(b, int64(from-s.start)); err != nil {", "if PLANTED { b = nil }; if _, err := f.WriteAt(b, int64(from-s.start)); err != nil {"},
	{"a silent node keeps its temporary queues", "temporary", "AMQP temporary,crash", "usecases/queues/usage.go", "if node != u.own && time.Since(n.heard) >= nodeTimeout {", "if PLANTED { n.heard = time.Now() }; if node != u.own && time.Since(n.heard) >= nodeTimeout {"},
}

// TestPlantedFaultsAreFound builds one program with all faults, of which a variable switches on one.
func TestPlantedFaultsAreFound(t *testing.T) {
	overlay := writeOverlay(t)
	if *plantedSeeds == 0 {
		return
	}
	program := filepath.Join(t.TempDir(), "planted.test")
	out, err := exec.CommandContext(t.Context(), "./run", "-overlay", overlay, "-c", "-o", program).CombinedOutput()
	require.NoError(t, err, "%s", out)
	needed := make([]int, len(plantedFaults))
	t.Run("each", func(t *testing.T) {
		for i, f := range plantedFaults {
			t.Run(f.name, func(t *testing.T) {
				t.Parallel()
				for needed[i] = 1; needed[i] <= *plantedSeeds; needed[i]++ {
					seed := *firstSeed + uint64(needed[i]-1)
					r := spawnProgram(t, program, "TestAllFeaturesTogether", seed, f.with, "METAQ_PLANTED="+f.name)()
					if len(r.Violations) > 0 {
						summary, _, _ := strings.Cut(r.Violations[0], "\n")
						require.Regexp(t, "^("+f.rules+"):", summary, "another fault has shown in seed %d:\n%s", seed, r.Violations[0])
						t.Logf("found with %d seeds: %.200s", needed[i], summary)
						return
					}
				}
				t.Errorf("not found with %d seeds", *plantedSeeds)
			})
		}
	})
	slices.Sort(needed)
	t.Logf("%d faults; the median is %d seeds, and the maximum %d", len(needed), needed[len(needed)/2], needed[len(needed)-1])
}

// writeOverlay returns a file for the flag -overlay of the go command.
func writeOverlay(t *testing.T) string {
	root, sources := must(filepath.Abs("../../internal")), map[string]string{}
	for _, f := range plantedFaults {
		file := filepath.Join(root, f.file)
		if sources[file] == "" {
			sources[file] = string(must(os.ReadFile(file)))
		}
		require.Equal(t, 1, strings.Count(sources[file], f.old), "adapt the planted fault %q to %s", f.name, f.file)
		sources[file] = strings.Replace(sources[file], f.old, strings.ReplaceAll(f.new, "PLANTED", fmt.Sprintf("(planted == %q)", f.name)), 1)
		clause := regexp.MustCompile(`(?m)^package \w+`).FindString(sources[file])
		sources[filepath.Join(filepath.Dir(file), "planted.go")] = clause + `; import "os"; var planted = os.Getenv("METAQ_PLANTED")`
	}
	folder, replacements := t.TempDir(), map[string]string{}
	for file, text := range sources {
		replacements[file] = filepath.Join(folder, fmt.Sprint(len(replacements), ".go"))
		require.NoError(t, os.WriteFile(replacements[file], []byte(text), 0o600))
	}
	overlay := filepath.Join(folder, "overlay.json")
	require.NoError(t, os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": replacements})), 0o600))
	return overlay
}
