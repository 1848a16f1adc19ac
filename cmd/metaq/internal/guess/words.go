package guess

import "strings"

// commandWords maps words to those of our commands. Alternatives are separated by commas, and the first is preferred. Plurals need no entry.
var commandWords = table(`
publish pub produce producer put post push write emit enqueue: message send, producers
subscribe sub receive recv pull pop poll fetch next: consume, tail
consumer: group, message consume
read cat peek browse view dump print query search find lookup look: message get, show, list
follow watch listen monitor stream: tail, topic
msg record event: message
queue subject channel route: topic
partition: stats, topic
cg subscription subgroup consumergroup: group
describe desc inspect info detail display exists: show, status, progress, list
get: show, list, status
show: list, status, get
ls ps all: list, get, status, show
list: get, status, show
new make mk add declare define: create, add, set
create: add, set
rm del remove drop destroy erase: delete, remove, revoke
delete: remove, revoke, dismiss
alter edit modify change configure patch set: update, set, config
update: set, config
set commit move: reset
ack acknowledge: take
purge clear: dismiss
join: cluster add
scale expand grow add-partition: resize, rebalance
count size depth length len stat statistic usage report: stats, progress, list
offset: group progress, topic stats
status state: status, progress, stats, show
lag backlog pending behind: progress, group list
progress: group progress
connection client who: members, clients
consumer: members
rewind seek replay: offset reset, resend
dlq dead deadletter letter dlx dl failed: dead-letter
retry redrive requeue redeliver reprocess: resend
pause hold suspend freeze: breaker open
resume unpause continue: breaker close
start run serve up daemon launch namesrv: server
broker node server controller peer leader shard replica quorum overview: cluster status, cluster
start run: create
config conf configuration setting option property env: cluster config, update
ping: cluster status, health
check ready alive healthcheck diagnostic: health, doctor
delay delayed schedule scheduled: timer
cancel: recall
transaction tx: txn
alert: alarm
quota throttle rate ratelimit: limit
acl permission policy right role: access rule
grant allow: access rule set
auth security: access
account: user
passwd: password
signin: login
signout: logout
ctx profile: context
switch select: use
perf benchmark loadtest: bench
snapshot save: backup create
migrate migration mirror: import
history: audit
kcat kafkacat: message
`)

// fillers say which tool somebody knows, and nothing about the command.
var fillers = strings.Fields("kafka mqadmin nats kubectl docker rabbitmqctl rpk admin console sh by id test time")

// advice answers words that no command stands for. A key with metaq is a whole line.
var advice = table("" +
	"metaq-status metaq-info metaq-stats: `metaq cluster status` shows the nodes, `metaq health` whether a node is ready, `metaq group list` the lag, and `metaq alarm list` what is wrong\n" +
	"purge truncate clear empty clean flush: `metaq topic purge TOPIC` deletes the messages of a topic, and `metaq offset skip --group GROUP --topic TOPIC` drops the backlog of a group\n" +
	"stop shutdown kill down restart reload quit: `metaq server` runs in the foreground: Ctrl-C or SIGTERM stops it, and SIGHUP reads its configuration again\n" +
	"logs: `metaq server` logs to its standard error; `metaq message tail --topic TOPIC` follows a topic, and `metaq audit` lists changes\n" +
	"metaq-console ui web dashboard gui: the console is part of `metaq server`, by default at http://127.0.0.1:8080/console; `metaq demo` shows it with an example\n" +
	"metrics top: the server has metrics at /metrics, by default on port 8080; `metaq group list` shows the lag, and `metaq topic list` the sizes\n" +
	"binding: `metaq route list` lists the bindings\n" +
	"vhost namespace: a virtual host or a namespace is only a prefix of names: see `metaq queue list --vhost HOST` and `metaq topic list`\n" +
	"ack nack: `metaq message consume --topic TOPIC --group GROUP -- PROGRAM` acknowledges a message if the program succeeds\n" +
	"message-delete message-remove message-rm: a single message cannot be deleted: `metaq offset skip` passes over a backlog, " +
	"`metaq timer recall` cancels a delayed message, and `metaq dead-letter dismiss` hides a dead letter\n" +
	"retention ttl: `metaq topic update TOPIC --attribute retention.time=2d` sets it for a topic, and `metaq cluster config retention-time=7d` for the server\n" +
	"grep: `metaq message get --topic TOPIC --contains TEXT` searches the bodies of a topic's messages\n" +
	"client: `metaq group members GROUP` lists the consumers of a group, and `metaq group producers` the producers\n" +
	"rename: a topic or group keeps its name: make a new one with `metaq topic create TOPIC` or `metaq offset clone`\n" +
	"metaq-init metaq-setup metaq-install: `metaq server` needs no preparation, `metaq demo` runs an example, and `metaq access init` makes the first user\n" +
	"metaq-connect: `metaq login` saves a server with a credential; without users, give --server or set METAQ_SERVER")

// flagWords maps flags to ours. The first alternative that the command has is taken, and % is the value. One that is no flag is a remark, which has % if the flag has a value.
var flagWords = table(`
partitions partition-count num-partitions queue queue-count queue-num p w r: --queues %
partition p queue-id i: --queue %
bootstrap-server bootstrap-servers broker-list brokers bootstrap zookeeper namesrv namesrv-addr namesrvAddr nameserver url addr address endpoint b: --server %
n: --server %, --count %, --limit %, --queues %
host hostname listen H: --bind %, --server %
port p: --nameserver-port %, --server 127.0.0.1:%
d data-dir datadir dir path: --data %
c conf config-file f: --config %
retention retention-time ttl max-age: --attribute retention.time=%, --set retention-time=%
retention-ms: --attribute retention.time=%ms
retention-bytes max-bytes: --attribute retention.bytes=%
compact compacted: --attribute cleanup.policy=COMPACTION
config add-config topic-config attributes attr set a: --attribute %
ordered fifo order orderly: --order, --orderly
header headers properties prop H: --property %
message msg data payload value text content m d p: --body %
keys: --key %
tags: --tag %
in after delay-time delay-level: --delay %
threshold lag: --above %
group: --subject %
message-group sharding-key partition-key: --order-key %
from-beginning beginning earliest from-start from-earliest oldest all: --from earliest, a new group begins with the oldest message
from-beginning: metaq offset reset --to earliest rewinds a group and metaq message tail --from earliest needs none
from-latest from-end latest: --from latest, --to latest
to-earliest earliest: --to earliest
to-latest: --to latest
to-offset to-datetime timestamp time offset from s: --to %
offset since start begin o time timestamp: --from %
max-messages max num number limit last tail count messages c: --count %, --limit %
rate max-rate: --messages %
c: --tag %
max-retries retries max-retry max-deliver: --retry-max %
timeout-ms: --idle %ms, --timeout %ms
exit e: --idle 5s
filter where selector query: --sql %, --filter %, --contains %
grep search match: --contains %
json j J: --output json
format: --output %
force execute confirm f: --yes
consumer-group group-id consumer groupName consumerGroup: --group %
subject stream queue topics topicName: --topic %
all-groups all-topics A a: --all
replication-factor replicas replication rf: % is not needed: a cluster keeps three replicas of each topic
follow f: metaq message tail follows a topic
f: metaq definitions import FILE applies a file
detach daemon background d: the server runs in the foreground: use a service manager
verbose debug v: --log-level debug
user username u: % is not needed: metaq login NAME signs in
password pass: % is not needed: metaq login asks for the password and metaq access user add prints a new one
if-not-exists if-exists: metaq definitions import creates what is missing and may be repeated
`)

// positionWords maps other tools' names for the start and end of a queue to MetaQ's names.
var positionWords = table(`
beginning begin start first oldest smallest: earliest
end now last newest largest: latest
`)

// table reads lines of "word word: meaning". The meanings of a word in several lines are joined.
func table(text string) map[string]string {
	meanings := map[string]string{}
	for line := range strings.Lines(strings.TrimSpace(text)) {
		words, meaning, _ := strings.Cut(strings.TrimSpace(line), ": ")
		for word := range strings.FieldsSeq(words) {
			meanings[word] = strings.TrimPrefix(meanings[word]+", "+meaning, ", ")
		}
	}
	return meanings
}

// alternatives lists the meanings of a word.
func alternatives(meanings map[string]string, word string) []string {
	if meanings[word] == "" {
		return nil
	}
	return strings.Split(meanings[word], ", ")
}
