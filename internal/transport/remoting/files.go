package remoting

// diskFiles is how many of the files that a process may open are kept for the disk: segments and the store of the views have to be opened while connections
// are there. Half of them are enough for it where there are few.
func diskFiles(files int) int { return min(files/2, max(files/8, 1024)) }

// connLimit is how many connections there may be at a time.
type connLimit struct {
	wanted, max int
	by          string // what max comes from
}

// SetMaxConns replaces Options.MaxConns; connections that are open stay. It is lowered to what the process can have, and that is said.
func (srv *Server) SetMaxConns(n int) {
	if old := srv.limit.Load(); old != nil && old.wanted == n {
		return
	}
	limit, files := connLimit{n, n, "max-connections"}, maxFiles()
	if possible := files - diskFiles(files); files > 0 && possible < n {
		srv.opts.Log.Info("fewer connections than max-connections are possible, because the process may open too few files; raise that limit (ulimit -n, LimitNOFILE of systemd)",
			"max_connections", n, "possible", possible, "open_files", files)
		limit.max, limit.by = possible, "open files of the process (ulimit -n, LimitNOFILE)"
	}
	srv.limit.Store(&limit)
}
