package httpapi

import (
	"net/http"
	"strings"
	"sync"

	"github.com/metaqio/metaq/internal/broker/admission"
)

// routeRule describes how a route is authorized and where it is served.
type routeRule struct {
	// admitRoute enforces these. For a topic, a group in the path stands for its dead letters.
	action   admission.Action
	resource admission.Kind
	lesser   admission.Action // is enough to reach the use case, which knows whether it is a dry run and who owns the resource

	repeatable     bool // the route changes nothing, so a request may be served twice
	anyNode        bool // the route works without a leader, so it is never forwarded
	messaging      bool // producers and consumers call the route
	survivesClient bool // a request is executed even if the client has closed the connection
	// classic: the commands may call it by the classic protocol, without a login. Set it only if that protocol can do the same with its own requests.
	classic bool
}

// routeRules has every route, by its method and its path below Prefix.
var routeRules = map[string]routeRule{
	// Producers and consumers.
	"POST /topics/{topic}/messages":     {action: admission.Send, resource: admission.Topic, messaging: true, survivesClient: true},
	"POST /topics/{topic}/batch":        {action: admission.Send, resource: admission.Topic, messaging: true, survivesClient: true},
	"POST /topics/{topic}/recall":       {action: admission.Send, resource: admission.Topic, messaging: true, survivesClient: true},
	"POST /topics/{topic}/receive":      {action: admission.Consume, resource: admission.Group, messaging: true},
	"POST /topics/{topic}/ack":          {action: admission.Consume, resource: admission.Group, messaging: true, survivesClient: true},
	"POST /topics/{topic}/ack-and-send": {action: admission.Consume, resource: admission.Group, messaging: true, survivesClient: true},
	"POST /topics/{topic}/extend":       {action: admission.Consume, resource: admission.Group, messaging: true, survivesClient: true},

	// Topics and messages.
	"GET /topics":                              {action: admission.View, resource: admission.Topic, repeatable: true, classic: true},
	"GET /topics/{topic}":                      {action: admission.View, resource: admission.Topic, repeatable: true, classic: true},
	"GET /topics/{topic}/messages":             {action: admission.Browse, resource: admission.Topic, repeatable: true},
	"GET /topics/{topic}/events":               {action: admission.Browse, resource: admission.Topic, repeatable: true},
	"GET /topics/{topic}/search":               {action: admission.Browse, resource: admission.Topic, repeatable: true, classic: true},
	"GET /messages":                            {action: admission.Browse, resource: admission.Topic, repeatable: true, classic: true},
	"GET /messages/{id}":                       {action: admission.Browse, resource: admission.Topic, repeatable: true, classic: true},
	"GET /messages/{shard}/{position}":         {action: admission.Browse, resource: admission.Topic, repeatable: true},
	"GET /messages/{shard}/{position}/body":    {action: admission.Browse, resource: admission.Topic, repeatable: true},
	"GET /messages/{shard}/{position}/groups":  {action: admission.View, resource: admission.Topic, repeatable: true, classic: true},
	"GET /messages/{shard}/{position}/journey": {action: admission.View, resource: admission.Topic, repeatable: true, classic: true},
	"GET /traces/{id}":                         {action: admission.Browse, resource: admission.Topic, repeatable: true},
	"GET /timers":                              {action: admission.View, resource: admission.Topic, repeatable: true},
	"GET /timers/{shard}/{position}":           {action: admission.View, resource: admission.Topic, repeatable: true},
	"POST /topics":                             {action: admission.Create, resource: admission.Topic, classic: true},
	"PATCH /topics/{topic}":                    {action: admission.Change, resource: admission.Topic, classic: true},
	"POST /topics/{topic}/resize":              {action: admission.Change, resource: admission.Topic},
	"GET /topics/{topic}/plan":                 {action: admission.View, resource: admission.Topic, repeatable: true, classic: true},
	"POST /topics/{topic}/purge":               {action: admission.Delete, resource: admission.Topic},
	"DELETE /topics/{topic}":                   {action: admission.Delete, resource: admission.Topic, classic: true},
	"DELETE /timers/{shard}/{position}":        {action: admission.Intervene, resource: admission.Topic, classic: true},

	// Routing. The use cases know who has created a binding, and who owns its topics.
	"POST /exchanges/{exchange}/publish": {action: admission.Send, resource: admission.Exchange, messaging: true, survivesClient: true},
	"GET /exchanges":                     {action: admission.View, resource: admission.Exchange, repeatable: true},
	"GET /exchanges/{exchange}":          {action: admission.View, resource: admission.Exchange, repeatable: true},
	"POST /exchanges":                    {action: admission.Create, resource: admission.Exchange},
	"PATCH /exchanges/{exchange}":        {action: admission.Change, resource: admission.Exchange},
	"DELETE /exchanges/{exchange}":       {action: admission.Delete, resource: admission.Exchange},
	"GET /bindings":                      {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /bindings/{binding}":            {action: admission.View, resource: admission.Exchange, repeatable: true},
	"POST /bindings":                     {action: admission.Bind, resource: admission.Exchange},
	"PATCH /bindings/{binding}":          {action: admission.Intervene, resource: admission.Exchange, lesser: admission.Bind},
	"DELETE /bindings/{binding}":         {action: admission.Intervene, resource: admission.Exchange, lesser: admission.Bind},
	"POST /bindings/{binding}/consent":   {action: admission.Consent, resource: admission.Topic},
	"GET /routing":                       {action: admission.View, resource: admission.Cluster, repeatable: true},
	"POST /routing/explain":              {action: admission.View, resource: admission.Cluster},

	// Declared queues. The use cases know their topics and groups.
	"GET /queues":                {action: admission.View, resource: admission.Topic, repeatable: true},
	"GET /queues/{queue}":        {action: admission.View, resource: admission.Group, repeatable: true},
	"POST /queues/{queue}/purge": {action: admission.ChangeOffsets, resource: admission.Group},
	"DELETE /queues/{queue}":     {action: admission.Delete, resource: admission.Topic},

	// Clients and transactions.
	"GET /clients":                                   {action: admission.View, resource: admission.Client, repeatable: true},
	"GET /transactions":                              {action: admission.View, resource: admission.Producer, repeatable: true},
	"GET /transactions/{shard}/{position}":           {action: admission.View, resource: admission.Producer, repeatable: true},
	"POST /transactions/{shard}/{position}/commit":   {action: admission.Intervene, resource: admission.Producer, classic: true},
	"POST /transactions/{shard}/{position}/rollback": {action: admission.Intervene, resource: admission.Producer, classic: true},
	"POST /transactions/{shard}/{position}/resume":   {action: admission.Intervene, resource: admission.Producer, classic: true},
	"POST /transactions/{shard}/{position}/dismiss":  {action: admission.Intervene, resource: admission.Producer},
	"GET /abandoned-transactions":                    {action: admission.View, resource: admission.Producer, repeatable: true},
	"GET /kafka-transactions":                        {action: admission.View, resource: admission.Producer, repeatable: true},
	"POST /kafka-transactions/abort":                 {action: admission.Intervene, resource: admission.Producer},
	"GET /branches":                                  {action: admission.View, resource: admission.Producer, repeatable: true},
	"GET /branches/{shard}/{xid}":                    {action: admission.View, resource: admission.Producer, repeatable: true},
	"POST /branches/{shard}/{xid}/commit":            {action: admission.Intervene, resource: admission.Producer},
	"POST /branches/{shard}/{xid}/rollback":          {action: admission.Intervene, resource: admission.Producer},
	"POST /branches/{shard}/{xid}/forget":            {action: admission.Intervene, resource: admission.Producer},

	// Groups.
	"GET /groups":                                          {action: admission.View, resource: admission.Group, repeatable: true, classic: true},
	"GET /groups/{group}":                                  {action: admission.View, resource: admission.Group, repeatable: true, classic: true},
	"GET /groups/{group}/events":                           {action: admission.View, resource: admission.Group, repeatable: true},
	"GET /groups/{group}/broadcasters":                     {action: admission.View, resource: admission.Group, repeatable: true, classic: true},
	"GET /groups/{group}/offsets/{topic}":                  {action: admission.View, resource: admission.Group, repeatable: true, classic: true},
	"GET /dead-letters":                                    {action: admission.View, resource: admission.Group, repeatable: true, classic: true},
	"GET /dead-letters/{group}":                            {action: admission.Browse, resource: admission.Topic, repeatable: true, classic: true},
	"GET /dead-letters/{group}/reasons":                    {action: admission.View, resource: admission.Group, repeatable: true},
	"GET /dead-letters/{group}/export":                     {action: admission.Browse, resource: admission.Topic, repeatable: true},
	"GET /resends":                                         {action: admission.View, resource: admission.Group, repeatable: true},
	"GET /resends/{id}":                                    {action: admission.View, resource: admission.Group, repeatable: true, classic: true},
	"GET /resends/{id}/events":                             {action: admission.View, resource: admission.Group, repeatable: true},
	"GET /groups/{group}/members/{client}":                 {action: admission.InspectClient, resource: admission.Group, repeatable: true},
	"POST /groups":                                         {action: admission.Create, resource: admission.Group, classic: true},
	"PATCH /groups/{group}":                                {action: admission.Change, resource: admission.Group, classic: true},
	"DELETE /groups/{group}":                               {action: admission.Delete, resource: admission.Group, classic: true},
	"POST /groups/{group}/reset":                           {action: admission.ChangeOffsets, resource: admission.Group, lesser: admission.View, classic: true},
	"DELETE /groups/{group}/offsets/{topic}":               {action: admission.ChangeOffsets, resource: admission.Group, classic: true},
	"POST /groups/{group}/members/{client}/consume":        {action: admission.Redeliver, resource: admission.Group},
	"POST /dead-letters/{group}/{shard}/{position}/resend": {action: admission.Redeliver, resource: admission.Group},
	"POST /dead-letters/{group}/resend":                    {action: admission.Redeliver, resource: admission.Topic, lesser: admission.Browse, classic: true},
	"POST /dead-letters/{group}/dismiss":                   {action: admission.Redeliver, resource: admission.Topic, lesser: admission.Browse, classic: true},
	"DELETE /resends/{id}":                                 {action: admission.Redeliver, resource: admission.Group, classic: true},

	// Signing in, users and tokens.
	"GET /access":                   {action: admission.Public, resource: admission.User, repeatable: true},
	"POST /access/session":          {action: admission.Public, resource: admission.User},
	"DELETE /access/session":        {action: admission.Public, resource: admission.User},
	"POST /access/recover":          {action: admission.Public, resource: admission.User},
	"GET /users":                    {action: admission.View, resource: admission.User, repeatable: true},
	"POST /access/init":             {action: admission.ManageUsers, resource: admission.User, lesser: admission.Public},
	"POST /users":                   {action: admission.ManageUsers, resource: admission.User, lesser: admission.ChangeKeys},
	"DELETE /users/{user}":          {action: admission.ManageUsers, resource: admission.User, lesser: admission.ChangeKeys},
	"PATCH /users/{user}":           {action: admission.ChangeAccount, resource: admission.User},
	"POST /users/{user}/password":   {action: admission.ChangeAccount, resource: admission.User},
	"DELETE /users/{user}/sessions": {action: admission.ChangeAccount, resource: admission.User},
	"DELETE /tokens/{id}":           {action: admission.ChangeAccount, resource: admission.User, lesser: admission.View},
	"GET /tokens":                   {action: admission.View, resource: admission.Token, repeatable: true},
	"POST /tokens":                  {action: admission.CreateToken, resource: admission.Token},

	// Services, keys and rules.
	"GET /keys":                      {action: admission.View, resource: admission.User, repeatable: true},
	"GET /rules":                     {action: admission.View, resource: admission.User, repeatable: true},
	"GET /users/{user}/why":          {action: admission.View, resource: admission.User, repeatable: true},
	"GET /users/{user}/dependents":   {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /access/dependents":         {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /access/mode":               {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /access/denials":            {action: admission.View, resource: admission.Client, repeatable: true},
	"POST /services":                 {action: admission.ChangeKeys, resource: admission.User},
	"POST /users/{user}/keys":        {action: admission.ChangeKeys, resource: admission.User},
	"DELETE /users/{user}/keys/{id}": {action: admission.ChangeKeys, resource: admission.User},
	"POST /users/{user}/rules":       {action: admission.ManageServices, resource: admission.User},
	"DELETE /users/{user}/rules":     {action: admission.ManageServices, resource: admission.User},
	"POST /access/import":            {action: admission.ManageUsers, resource: admission.User},
	"PUT /access/mode":               {action: admission.Configure, resource: admission.Cluster},

	// Applications.
	"GET /applications":                         {action: admission.View, resource: admission.Application, repeatable: true},
	"GET /applications/unowned":                 {action: admission.View, resource: admission.Application, repeatable: true},
	"GET /applications/{kind}/{name}":           {action: admission.View, resource: admission.Application, repeatable: true},
	"POST /applications":                        {action: admission.Apply, resource: admission.Application},
	"POST /applications/adopt":                  {action: admission.Apply, resource: admission.Application},
	"POST /applications/{kind}/{name}/transfer": {action: admission.Apply, resource: admission.Application},
	"POST /applications/{kind}/{name}/renew":    {action: admission.Apply, resource: admission.Application},
	"POST /applications/{kind}/{name}/end":      {action: admission.Apply, resource: admission.Application},
	"POST /applications/{kind}/{name}/approve":  {action: admission.Review, resource: admission.Application},
	"POST /applications/{kind}/{name}/reject":   {action: admission.Review, resource: admission.Application},

	// Alarms.
	"GET /alarms":                 {action: admission.View, resource: admission.Alarm, repeatable: true},
	"GET /alarms/events":          {action: admission.View, resource: admission.Alarm, repeatable: true},
	"GET /alarms/{id}":            {action: admission.View, resource: admission.Alarm, repeatable: true},
	"GET /alarm-kinds":            {action: admission.View, resource: admission.Alarm, repeatable: true},
	"GET /alarm-outbox":           {action: admission.View, resource: admission.Alarm, repeatable: true},
	"GET /alarm-rules":            {action: admission.View, resource: admission.Alarm, repeatable: true},
	"GET /silences":               {action: admission.View, resource: admission.Alarm, repeatable: true},
	"GET /receivers":              {action: admission.View, resource: admission.Alarm, repeatable: true},
	"POST /alarms/{id}/take":      {action: admission.HandleAlarm, resource: admission.Alarm, lesser: admission.View},
	"POST /alarms/{id}/release":   {action: admission.HandleAlarm, resource: admission.Alarm, lesser: admission.View},
	"POST /alarm-rules":           {action: admission.HandleAlarm, resource: admission.Alarm},
	"DELETE /alarm-rules/{kind}":  {action: admission.HandleAlarm, resource: admission.Alarm},
	"POST /silences":              {action: admission.HandleAlarm, resource: admission.Alarm},
	"DELETE /silences/{id}":       {action: admission.HandleAlarm, resource: admission.Alarm},
	"POST /receivers/{name}/test": {action: admission.HandleAlarm, resource: admission.Alarm},
	"POST /receivers":             {action: admission.ChangeReceivers, resource: admission.Alarm},
	"DELETE /receivers/{name}":    {action: admission.ChangeReceivers, resource: admission.Alarm},

	// Limits, breakers and degradation. A change is admitted for the topic, group or user that the path names.
	"GET /limits":                        {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /limits/slowed":                 {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /degradation":                   {action: admission.View, resource: admission.Cluster, repeatable: true},
	"PATCH /limits/{kind}/{name}":        {action: admission.Change, resource: admission.Topic},
	"DELETE /limits/{kind}/{name}":       {action: admission.Change, resource: admission.Topic},
	"GET /breakers":                      {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /groups/{group}/breaker":        {action: admission.View, resource: admission.Group, repeatable: true},
	"POST /groups/{group}/breaker/open":  {action: admission.Change, resource: admission.Group},
	"POST /groups/{group}/breaker/close": {action: admission.Change, resource: admission.Group},
	"PUT /degradation":                   {action: admission.Operate, resource: admission.Cluster},

	// Backups. The bytes of a shard do not pass the control shard's leader.
	"GET /archive":          {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /holders":          {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /archive/topics":   {action: admission.View, resource: admission.Cluster, repeatable: true},
	"POST /archive/verify":  {action: admission.Operate, resource: admission.Cluster},
	"POST /archive/recover": {action: admission.RecoverShard, resource: admission.Shard},
	"POST /archive/owner":   {action: admission.RecoverShard, resource: admission.Shard},
	"POST /archive/give-up": {action: admission.RecoverShard, resource: admission.Shard},

	"GET /backups":              {action: admission.View, resource: admission.Cluster, repeatable: true},
	"POST /backups":             {action: admission.BackUp, resource: admission.Cluster},
	"POST /backups/release":     {action: admission.BackUp, resource: admission.Cluster},
	"POST /backups/cut":         {action: admission.BackUp, resource: admission.Cluster},
	"POST /backups/{shard}/log": {action: admission.BackUp, resource: admission.Cluster, anyNode: true},
	"GET /backups/{shard}/base": {action: admission.BackUp, resource: admission.Cluster, repeatable: true, anyNode: true},

	// Definitions and imports.
	"GET /definitions":              {action: admission.View, resource: admission.Cluster, repeatable: true},
	"POST /definitions":             {action: admission.Configure, resource: admission.Cluster},
	"POST /definitions/rabbitmq":    {action: admission.Configure, resource: admission.Cluster},
	"GET /imports":                  {action: admission.View, resource: admission.Cluster, repeatable: true},
	"POST /imports":                 {action: admission.Configure, resource: admission.Cluster},
	"PATCH /imports/{shard}":        {action: admission.Configure, resource: admission.Cluster},
	"GET /imports/{shard}/queues":   {action: admission.Configure, resource: admission.Cluster, repeatable: true},
	"POST /imports/{shard}/abandon": {action: admission.Configure, resource: admission.Cluster},
	"POST /imports/{shard}/finish":  {action: admission.Configure, resource: admission.Cluster},
	"POST /imports/{shard}/skip":    {action: admission.Configure, resource: admission.Cluster},
	"POST /imports/{shard}/offsets": {action: admission.Configure, resource: admission.Cluster},
	"POST /imports/{shard}/users":   {action: admission.ManageUsers, resource: admission.User},
	"POST /imports/{shard}/copy":    {action: admission.Configure, resource: admission.Cluster},
	"POST /imports/{shard}/adopt":   {action: admission.Configure, resource: admission.Cluster},
	"POST /imports/{shard}/compare": {action: admission.Configure, resource: admission.Cluster},

	// Takeover and salvage.
	"POST /cluster/takeover":                    {action: admission.RecoverShard, resource: admission.Shard, anyNode: true},
	"GET /takeovers":                            {action: admission.View, resource: admission.Cluster, repeatable: true},
	"POST /cluster/spools/salvage":              {action: admission.RecoverShard, resource: admission.Shard},
	"POST /takeovers/{cluster}/salvage/{shard}": {action: admission.RecoverShard, resource: admission.Shard},

	// The server and the cluster.
	"GET /version":              {action: admission.Public, resource: admission.Cluster, repeatable: true},
	"GET /openapi.json":         {action: admission.Public, resource: admission.Cluster, repeatable: true, anyNode: true},
	"GET /settings":             {action: admission.View, resource: admission.Cluster, repeatable: true, classic: true},
	"GET /environment":          {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /audit/{id}":           {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /audit":                {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /history/{metric}":     {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /shards":               {action: admission.View, resource: admission.Shard, repeatable: true},
	"GET /shards/names":         {action: admission.View, resource: admission.Shard, repeatable: true, classic: true},
	"GET /shards/events":        {action: admission.View, resource: admission.Shard, repeatable: true},
	"PATCH /settings":           {action: admission.Configure, resource: admission.Cluster, classic: true},
	"PUT /environment":          {action: admission.Configure, resource: admission.Cluster},
	"GET /checklist":            {action: admission.View, resource: admission.Cluster, repeatable: true},
	"GET /cluster":              {action: admission.View, resource: admission.Cluster, repeatable: true, anyNode: true},
	"GET /cluster/spools":       {action: admission.View, resource: admission.Cluster, repeatable: true, anyNode: true},
	"POST /cluster/move-leader": {action: admission.Operate, resource: admission.Cluster, anyNode: true},
	"POST /cluster/add":         {action: admission.Operate, resource: admission.Cluster, anyNode: true},
	"POST /cluster/switchover":  {action: admission.Operate, resource: admission.Cluster, anyNode: true},
	"POST /cluster/promote":     {action: admission.Operate, resource: admission.Cluster, anyNode: true},
	"POST /cluster/replace":     {action: admission.Operate, resource: admission.Cluster, anyNode: true},
	"POST /cluster/rebalance":   {action: admission.Operate, resource: admission.Cluster, anyNode: true},
	"POST /cluster/remove":      {action: admission.Operate, resource: admission.Cluster, anyNode: true},
	"POST /cluster/recover":     {action: admission.RecoverShard, resource: admission.Shard, anyNode: true},
}

// ruleHandler lets a ServeMux find a rule. It is never asked to serve.
type ruleHandler struct {
	http.Handler
	rule routeRule
}

// ruleMux matches requests as the API's own mux does, which takes much longer to build.
var ruleMux = sync.OnceValue(func() *http.ServeMux {
	mux := http.NewServeMux()
	for route, rule := range routeRules {
		mux.Handle(strings.Replace(route, " ", " "+Prefix, 1), &ruleHandler{rule: rule})
	}
	mux.Handle("/", &ruleHandler{}) // spares the search for other methods
	return mux
})

// ruleOf returns the rule of a request. Pages of the console and unknown routes have no action, and are repeatable if their method only reads.
func (a *API) ruleOf(r *http.Request) routeRule {
	h, _ := ruleMux().Handler(r)
	if found, ok := h.(*ruleHandler); ok && found.rule.action != 0 {
		return found.rule
	}
	return routeRule{
		repeatable: r.Method == http.MethodGet || r.Method == http.MethodHead,
		anyNode:    strings.HasPrefix(r.URL.Path, Prefix+"/cluster"), // a mistyped route is explained also during an outage
	}
}
