// Package signon implements single sign-on with an OpenID Connect provider: the authorization code flow with PKCE, state and nonce. The
// server keeps no state between [Provider.Begin] and [Provider.Finish], so different nodes may serve the two steps.
package signon
