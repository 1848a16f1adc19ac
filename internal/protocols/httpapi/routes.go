package httpapi

//go:generate go test -run=^TestReferenceIsCurrent$ -count=1 . -update-reference

// register adds the routes of all subjects.
func (a *API) register(r routes) {
	a.topicRoutes(r)
	a.groupRoutes(r)
	a.offsetRoutes(r)
	a.clientRoutes(r)
	a.messageRoutes(r)
	a.historyRoutes(r)
	a.produceRoutes(r)
	a.consumeRoutes(r)
	a.deadLetterRoutes(r)
	a.resendRoutes(r)
	a.pendingRoutes(r)
	a.routingRoutes(r)
	a.queueRoutes(r)
	a.accessRoutes(r)
	a.approvalRoutes(r)
	a.alarmRoutes(r)
	a.limitRoutes(r)
	a.serverRoutes(r)
	a.clusterRoutes(r)
	a.spoolRoutes(r)
	a.backupRoutes(r)
	a.archiveRoutes(r)
	a.takeoverRoutes(r)
	a.definitionRoutes(r)
	a.importRoutes(r)
	a.importDataRoutes(r)
}
