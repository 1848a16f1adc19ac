package console

import (
	"net/http"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// pages maps paths below root to the read-only pages.
var pages = map[string]page{
	"{$}":                        (*view).overview,
	"search":                     (*view).search,
	"topics":                     (*view).topics,
	"topics/{name}":              (*view).topic,
	"groups":                     (*view).groups,
	"groups/{name}":              (*view).group,
	"queues":                     (*view).declaredQueues,
	"queues/{name}":              (*view).declaredQueue,
	"messages":                   (*view).messages,
	"messages/tail":              (*view).tail,
	messagePath:                  (*view).message,
	messagePath + "/body":        (*view).downloadBody,
	messagePath + "/json":        (*view).downloadMessage,
	"dead-letters":               (*view).deadLetterGroups,
	"dead-letters/{name}":        (*view).deadLetters,
	"dead-letters/{name}/export": (*view).exportDeadLetters,
	"delayed":                    (*view).delayed,
	"transactions":               (*view).transactions,
	"routing":                    (*view).routing,
	"routing/bindings":           (*view).bindings,
	"routing/bindings/{name}":    (*view).binding,
	"routing/exchanges":          (*view).exchanges,
	"routing/explain":            (*view).explainRouting,
	"clients":                    (*view).clients,
	"clients/consumer":           (*view).consumer,
	"nodes":                      (*view).nodes,
	"settings":                   (*view).settings,
	"settings/checklist":         (*view).checklist,
	"storage":                    (*view).storage,
	"limits":                     (*view).limits,
	"alarms":                     (*view).alarms,
	"alarms/{name}":              (*view).alarm,
	"alarms/silences":            (*view).silences,
	"alarms/rules":               (*view).rules,
	"alarms/receivers":           (*view).receivers,
	"applications":               (*view).applications,
	"applications/unowned":       (*view).unowned,
	applicationPath:              (*view).application,
	"people":                     (*view).people,
	"keys":                       (*view).keys,
	"keys/rules":                 (*view).accessRules,
	"keys/denials":               (*view).denials,
	"account":                    (*view).account,
	"changes":                    (*view).changes,
	"changes/{name}":             (*view).change,
	"environment":                (*view).environment,
}

const (
	messagePath     = "messages/{shard}/{position}"
	applicationPath = "applications/{kind}/{name}"
)

// actions maps paths to actions. A GET explains an action, and a POST performs it.
var actions = map[string]func(*view) (*action, error){
	"topics-new":                               (*view).createTopic,
	"topics/{name}/edit":                       (*view).editTopic,
	"topics/{name}/resize":                     (*view).resizeTopic,
	"topics/{name}/purge":                      (*view).purgeTopic,
	"topics/{name}/delete":                     (*view).deleteTopic,
	"settings/{name}/edit":                     (*view).editSetting,
	"groups-new":                               (*view).createGroup,
	"groups/{name}/edit":                       (*view).editGroup,
	"groups/{name}/delete":                     (*view).deleteGroup,
	"groups/{name}/reset":                      (*view).resetOffsets,
	"groups/{name}/skip":                       (*view).skipMessage,
	"groups/{name}/hold":                       (*view).openBreaker,
	"groups/{name}/resume":                     (*view).closeBreaker,
	"queues/{name}/purge":                      (*view).purgeQueue,
	"queues/{name}/delete":                     (*view).deleteQueue,
	"limits/set":                               (*view).setLimits,
	"storage/claim":                            (*view).claimArchive,
	"storage/disown":                           (*view).disownArchive,
	"storage/give-up":                          (*view).giveUpUnarchived,
	"limits/pin":                               (*view).pinDegradation,
	"messages/send":                            (*view).send,
	messagePath + "/resend":                    (*view).resend,
	messagePath + "/consume":                   (*view).consumeNow,
	"dead-letters/{name}/resend":               (*view).resendDeadLetters,
	"dead-letters/{name}/dismiss":              (*view).dismissDeadLetters,
	"dead-letters/{name}/stop":                 (*view).stopResend,
	"delayed/{shard}/{position}/recall":        (*view).recall,
	"transactions/{shard}/{position}/commit":   (*view).commit,
	"transactions/{shard}/{position}/rollback": (*view).rollBack,
	"transactions/{shard}/{position}/resume":   (*view).resumeTransaction,
	"transactions/{shard}/{position}/dismiss":  (*view).dismissTransaction,
	"kafka-transactions/abort":                 (*view).abortKafkaTransaction,
	"branches/{shard}/{xid}/commit":            (*view).commitBranch,
	"branches/{shard}/{xid}/rollback":          (*view).rollBackBranch,
	"branches/{shard}/{xid}/forget":            (*view).forgetBranch,
	"routing/bindings-new":                     (*view).createBinding,
	"routing/bindings/{name}/edit":             (*view).editBinding,
	"routing/bindings/{name}/pause":            (*view).pauseBinding,
	"routing/bindings/{name}/resume":           (*view).resumeBinding,
	"routing/bindings/{name}/consent":          (*view).consentToBinding,
	"routing/bindings/{name}/remove":           (*view).removeBinding,
	"routing/exchanges-new":                    (*view).createExchange,
	"routing/exchanges/{name}/edit":            (*view).editExchange,
	"routing/exchanges/{name}/delete":          (*view).deleteExchange,
	"alarms/{name}/take":                       (*view).takeAlarm,
	"alarms/{name}/release":                    (*view).releaseAlarm,
	"alarms/silences/new":                      (*view).silence,
	"alarms/silences/end":                      (*view).endSilence,
	"alarms/rules/edit":                        (*view).editRule,
	"alarms/rules/reset":                       (*view).resetRule,
	"alarms/receivers/new":                     (*view).addReceiver,
	"alarms/receivers/edit":                    (*view).editReceiver,
	"alarms/receivers/test":                    (*view).testReceiver,
	"alarms/receivers/delete":                  (*view).deleteReceiver,
	"applications/new":                         (*view).apply,
	"applications/adopt":                       (*view).adopt,
	applicationPath + "/approve":               (*view).approve,
	applicationPath + "/reject":                (*view).rejectApplication,
	applicationPath + "/renew":                 (*view).renew,
	applicationPath + "/transfer":              (*view).transfer,
	applicationPath + "/end":                   (*view).endApplication,
	"environment/edit":                         (*view).editEnvironment,
	"environment/rules/new":                    (*view).addEnvironmentRule,
	"environment/rules/remove":                 (*view).removeEnvironmentRule,
	"people/new":                               (*view).addUser,
	"people/{name}/edit":                       (*view).editUser,
	"people/{name}/remove":                     (*view).removeUser,
	"people/{name}/password":                   (*view).setPassword,
	"people/{name}/sign-out":                   (*view).signOutEverywhere,
	"people/tokens/new":                        (*view).createToken,
	"people/tokens/revoke":                     (*view).revokeToken,
	"keys/service":                             (*view).addService,
	"keys/new":                                 (*view).createKey,
	"keys/revoke":                              (*view).revokeKey,
	"keys/rules/set":                           (*view).setAccessRule,
	"keys/rules/delete":                        (*view).deleteAccessRule,
	"keys/mode":                                (*view).changeMode,
}

func (o *Options) routes() *http.ServeMux {
	const get, post = "GET " + root, "POST " + root
	mux := http.NewServeMux()
	for path, p := range pages {
		mux.Handle(get+path, o.serve(admission.View, p))
	}
	for path, a := range actions { // their use cases ask admission for the change itself
		mux.Handle(get+path, o.serve(admission.View, actionPage(a)))
		mux.Handle(post+path, o.serve(admission.View, actionPage(a)))
	}
	mux.HandleFunc(get+"assets/{name}", ui.ServeAsset)
	mux.Handle(get+"suggestions/topics", o.serve(admission.View, (*view).suggestTopics))
	mux.Handle(get+"preferences", o.serve(admission.Public, (*view).preferences))
	mux.Handle(get+"sign-in", o.serve(admission.Public, (*view).signIn))
	mux.Handle(post+"sign-in", o.serve(admission.Public, (*view).signIn))
	mux.Handle(get+"sign-on", o.serve(admission.Public, (*view).beginSignOn))
	mux.Handle(get+"sign-on/done", o.serve(admission.Public, (*view).finishSignOn))
	mux.Handle(post+"sign-out", o.serve(admission.Public, (*view).signOut))
	mux.Handle(get, o.serve(admission.View, (*view).notFound))
	return mux
}
