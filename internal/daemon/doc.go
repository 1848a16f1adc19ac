// Package daemon provides the process-level parts of a server: configuration, logging, the data folder, listeners, signals, and the start
// and stop of services. It does not depend on the broker; the packages that receive the settings decide what they mean.
//
// # Settings
//
// [Table] is the only definition of every setting: name, kind, default, unit, help, RocketMQ names, and whether a running server can take
// a new value. [Load] merges the sources (defaults < files < METAQ_* environment < flags < --set) and fills the plain struct [Settings]. It
// refuses an unknown name, suggests the nearest known name, and reports all problems at once ([ProblemsError]).
//
// A file is YAML, or a RocketMQ broker.conf or namesrv.conf. The foreign*.go files say for each well-known RocketMQ key whether it is
// mapped, not needed (and why), or refused because ignoring it would change a guarantee. [Settings.RocketMQ] converts settings back to
// those keys.
//
// [Reload] reads all sources again on SIGHUP, and passes the reloadable values to its subscribers. Values that administrators have set over
// the network are applied on top ([Override], [CheckLive]).
//
// # Process
//
//   - [NewLogger] writes text on a terminal and JSON elsewhere. [Throttle] limits the rate of frequent warnings.
//   - [OpenData] locks the data folder, and reads or writes the file "node", which identifies the folder.
//   - [Listen] opens all ports, and [WriteReady] writes the ready file, which tells other programs the addresses of those ports.
//   - [Signals] starts a graceful stop with a time limit. A second signal ends the process at once.
//   - [LimitMemory] derives Go's memory limit from the container's limit.
//   - [QuietScheduler] reduces thread wake-ups in a node of a cluster.
//   - [Group] starts services in order, and stops them in reverse.
//
// With the setting spare-processor, a node raises GOMAXPROCS by one, and keeps the extra scheduler processor (P) occupied with a sleeping
// goroutine while the node is busy. Without this, the Go runtime's monitor thread (sysmon) causes half of the node's context switches. A
// server that is embedded in another program does not change the runtime's settings.
//
// Goroutines: one each in Signals and QuietScheduler until their stop functions are called; one for each service while Group.Run runs.
// Files: writes "LOCK" and "node" in the data folder, and the ready file; reads the configuration files.
package daemon
