apiVersion: v2
name: metaq
description: A MetaQ cluster, a message broker that speaks Apache RocketMQ's protocols
type: application
version: 1.0.0
appVersion: 1.0.0
kubeVersion: ">=1.27.0-0"
home: https://github.com/metaqio/metaq
