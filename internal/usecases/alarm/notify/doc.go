// Package notify sends a message about alarms by webhook, e-mail, Alertmanager, Slack, DingTalk, Feishu or WeCom.
//
// It makes one attempt and keeps no message. Messages to a chat are paced. HTTP requests connect only to addresses on the operator's allow-list.
package notify
