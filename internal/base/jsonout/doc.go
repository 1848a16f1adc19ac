// Package jsonout encodes the JSON that the HTTP API and the commands give to users. An empty list is [] and an empty map {}, never null.
package jsonout
