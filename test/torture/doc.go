// Package torture is a randomized test that uses many of MetaQ's features at once while it injects faults, and checks the guarantees in
// docs/operations/guarantees.md.
//
// [Run] runs the test for one random seed on a [Cluster], which is either simulated (test/sim) or made of real processes. The test's
// producers, consumers and administrators record what they observe in a history, and the guarantees are checked against that history alone.
// Each tested feature has one file, which calls the function register; see README.md.
package torture
