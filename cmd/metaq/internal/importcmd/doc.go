// Package importcmd has the commands that move a running RocketMQ into MetaQ.
// They read flags, ask and print; the steps are those of package importer.
package importcmd
