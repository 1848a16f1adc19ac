package main

import (
	"strings"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// traces has what clients tell of their messages in topics of their own.
func traces(s *suite) {
	s.addFor("trace", shared, 120*time.Second, traceOfAll)
}

// traceOfAll reads what a producer and a consumer tell of one message.
func traceOfAll(r *rig) {
	topic, own := r.topic(1), r.topic(1)
	config := &primitive.TraceConfig{TraceTopic: own, GroupName: r.unique("tracer"), NamesrvAddrs: []string{r.suite.nameServer}, Access: primitive.Local}
	p := r.producer(producer.WithTrace(config))
	in, told := newInbox(), newInbox()
	r.push(r.unique("cg"), own, all, into(told))
	group := r.unique("cg")
	r.push(group, topic, all, into(in), consumer.WithTrace(config))
	sent := r.send(p, message(topic, "TagA", "traced"))
	in.awaitTexts(r, []string{"traced"})
	records := map[string][]string{}
	r.until("records of the sending and of the consumption", func() bool {
		for _, text := range told.texts() {
			for record := range strings.SplitSeq(text, "\x02") {
				fields := strings.Split(record, "\x01")
				if strings.Contains(record, sent.MsgID) {
					records[fields[0]] = fields
				}
			}
		}
		return records["Pub"] != nil && records["SubBefore"] != nil && records["SubAfter"] != nil
	})
	r.equal(topic, records["Pub"][4], "topic in the trace")
	r.equal(sent.OffsetMsgID, records["Pub"][12], "offset id in the trace")
	r.equal("true", records["Pub"][13], "result in the trace")
	r.equal("DefaultRegion", records["SubBefore"][2], "region in the trace")
	r.equal(group, records["SubBefore"][3], "group in the trace")
	r.equal(records["SubBefore"][4], records["SubAfter"][1], "request id in the trace")
	// found by the key of the message, as tools look for it
	for _, a := range told.all() {
		r.check(strings.Contains(a.GetKeys(), sent.MsgID), "keys of the trace: %q", a.GetKeys())
	}
}
