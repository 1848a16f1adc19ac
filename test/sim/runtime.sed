# What makes a testing/synctest bubble on one processor deterministic. No rule adds a line: positions are part of the runtime's interface.

# Goroutines run in the order in which they became ready, each until it blocks.
s/^const haveSysmon = .*/const haveSysmon = false/
s/pp.schedtick%61 == 0/false/

# Hash keys are fixed. In a bubble, random numbers (math/rand, map order) follow from its time and from how many were drawn at that time.
s/globalRand.state.Init(\*seed)/globalRand.state.Init([32]byte{})/
s/^var globalRand struct {/& now int64; drawn uint64/
s/^func rand() uint64 {/& if b, r := getg().bubble, \&globalRand; b != nil { if r.now != b.now { r.now, r.drawn = b.now, uint64(b.now)*0x9e3779b97f4a7c15 }; r.drawn += 0xa0761d6478bd642f; hi, lo := bits.Mul64(r.drawn, r.drawn^0xe7037ed1a0b428db); return hi ^ lo }/

# So do the choice of a select, and the order of timers that are due together.
s/j := cheaprandn(uint32(norder + 1))/j := randn(uint32(norder + 1))/
s/t.rand = cheaprand()/t.rand = rand32()/
# A select starts its timers in the order of its cases. Go would go by the channels' addresses, and each timer draws its number then.
/^func selectgo/,/^}/{
s/^\t*blockTimerChan(c)//
s/nextp = &gp.waiting/&; for i := ncases - 1; i >= 0; i-- { if c := scases[i].c; c != nil \&\& c.timer != nil { blockTimerChan(c) } }/
}

# A mutex does not read the real clock, and time passes while it is waited for: its holder may be waiting for a slow disk.
/^func internal_sync_nanotime/,/^}/s/return nanotime()/return 1/
s/^var isIdleInSynctest = .*{/& waitReasonSyncMutexLock: true, waitReasonSyncRWMutexLock: true, waitReasonSyncRWMutexRLock: true,/

# Stacks start large enough for most goroutines, which saves a twelfth of the time.
s/^var startingStackSize uint32 = fixedStack/& * 8/
s/startingStackSize = uint32(round2(int32(avg)))/&; startingStackSize = fixedStack * 8/

# Outside the bubble the date is fixed: packages note it when they are initialized.
/^func time_runtimeNow/,/^}/s/return time_now()/return 946684799, 0, nanotime()/

# Addresses differ from run to run, so all those of the heap hash alike. The order of a map of pointers then follows from its history.
# Such a map cannot split, so the run ends without memory if one has more than 896 keys.
s/randomizeHeapBase = /&false \&\& /
s/\(hash = memHash64[A-Za-z]*\)(\(.*\), m.seed)/\1(\2*min(\2>>36^0xc, 1), m.seed)/
s/\(return maps.MemHash64\)(\(.*\), seed)/\1(\2*min(\2>>36^0xc, 1), seed)/
# The same holds for a pointer inside a larger key, such as that of an IP address.
s/^\treturn maps.MemHash(p, h, s)/for ; s >= 8; p, s = add(p, 8), s-8 { h = memhash64(p, h) }; if s == 0 { return h }; &/

# The heap gets huge pages, which saves a sixth of the time.
/^func sysMapOS/,/^}/s/setVMAName(p, n, vmaName)/&; sysHugePageOS(v, n)/

# A timer that is reset to an earlier time moves up in the heap at once. Go would rebuild the whole heap, for most reads with a deadline.
/^func (t \*timer) modify/,/^}/{
s/pending := t.when > 0/&; postponed := pending \&\& when >= t.when/
s/if min := t.ts.minWhenModified/if t.isFake { if h := t.ts.heap; !postponed { i := len(h) - 1; for h[i].timer != t { i-- }; if when < h[i].when { h[i].when = when; t.ts.siftUp(i); t.ts.minWhenHeap.Store(h[0].when) } } } else &/
}
# That rebuild also drops stopped timers. Now they go when they are a quarter of the heap, as outside a bubble.
s/force = \(ts == &getg().m.p.ptr().timers\)/force = (bubble != nil || \1)/
