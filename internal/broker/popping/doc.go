// Package popping lends messages to the members of a group for a while, takes their acknowledgements, and returns what they have not
// acknowledged.
package popping
