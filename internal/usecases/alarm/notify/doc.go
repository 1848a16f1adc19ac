// Package notify sends alarm notifications by webhook, e-mail, Alertmanager, Slack, DingTalk, Feishu or WeCom.
//
// A [Sender] makes one attempt and does not queue messages. Messages to a chat are rate-limited. HTTP requests connect only to addresses
// on the operator's allow-list.
package notify
