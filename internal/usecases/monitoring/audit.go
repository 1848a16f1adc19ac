package monitoring

func auditFamilies() []family {
	return []family{{
		heading: aboutProcess, name: "metaq_audit_copies_lost_total", kind: counter, help: "Events that are in the server's log in place of audit-file or audit-topic.",
		value: func(s *scrape) float64 {
			if s.opts.LostAuditCopies == nil {
				return 0
			}
			return float64(s.opts.LostAuditCopies())
		},
	}}
}
