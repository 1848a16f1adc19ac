// Package signon asks an OpenID Connect provider who a person is: the authorization code flow with PKCE, state and nonce.
// The server keeps nothing between the two steps, so different nodes may serve them.
package signon
