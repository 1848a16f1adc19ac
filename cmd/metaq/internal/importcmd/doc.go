// Package importcmd has the commands that move a running RocketMQ into MetaQ.
package importcmd
