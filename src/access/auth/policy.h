/* policy.h - who may authenticate how, and act as whom. Pure. */
#ifndef ROOST_AUTH_POLICY_H
#define ROOST_AUTH_POLICY_H

#include "buffer.h"
#include "config.h"

/* Whether passwords may be sent in the clear: under TLS, from this machine, or if `allowplaintext` says so. */
bool auth_may_send_plain(const struct config *c, bool is_tls, bool is_loopback);

/* Whether daemons of different hosts may speak: under TLS, on this machine, or if `allowplaintext` or
 * `allowplaintext_daemons` says so. Passwords still follow auth_may_send_plain(). */
bool auth_may_link(const struct config *c, bool is_tls, bool is_loopback);

/* What can be had on a connection. */
struct auth_means {
	bool may_send_plain;
	bool has_binding;     /* the TLS connection gives something to bind to */
	bool has_certificate; /* the client has proved a name by one */
	bool has_oauth;       /* there is somebody to check tokens */
};
/* Append the SASL mechanisms to offer, best first, separated by blanks: what MEANS allow, and `sasl_mech_list` if it is
 * given. */
void auth_mechanisms(const struct config *c, const struct auth_means *means, struct buffer *to);
/* Whether NAME is a mechanism that sends a secret as it is, and so would be offered under TLS. */
bool auth_sends_secret(struct bytes mechanism);
/* Whether a bare name and password are taken (LOGIN, USER and PASS): where PLAIN is. */
bool auth_takes_passwords(const struct config *c, bool may_send_plain);

/* Whether NAME administers the whole cluster: it is one of `admins`, and has no domain (user_name_domain()). */
bool auth_is_admin(const struct config *c, struct bytes name);
/* Whether NAME is one of `admins`, perhaps for one domain only. This never grants a right. */
bool auth_is_any_admin(const struct config *c, struct bytes name);
/* Whether NAME is a person's account in `admins`, not a command's or a daemon's. False without `strict_logins`. */
bool auth_is_strict_admin(const struct config *c, struct bytes name);
/* Whether NAME is one of `proxyservers`. */
bool auth_is_proxy(const struct config *c, struct bytes name);
/* Whether NAME is a daemon's: one of `proxyservers`, of `servers`. */
bool auth_is_daemon(const struct config *c, struct bytes name);
/* Whether NAME is a daemon's, an administrator's or an MTA's, for whom no issuer's word is taken. */
bool auth_is_privileged(const struct config *c, struct bytes name);
/* Whether NAME is one of `admins` for its own domain, and has no other special right. */
bool auth_only_administers_domain(const struct config *c, struct bytes name);
/* Whether a list of accounts gives special rights to NAME's user, but only under the other form of the name: with the
 * default domain if NAME has none, or the reverse. */
bool auth_is_listed_in_other_form(const struct config *c, struct bytes name);
/* Whether NAME may deliver mail from another machine: one of `lmtp_admins`, `admins`, `proxyservers`. */
bool auth_may_deliver(const struct config *c, struct bytes name);
/* Whether NAME may do nothing else: one of `lmtp_admins`, and neither an administrator nor a daemon. */
bool auth_only_delivers(const struct config *c, struct bytes name);
/* Whether USER is in the domain of ADMIN, and in no list of accounts with special rights. */
bool auth_is_plain_user_of_domain(const struct config *c, struct bytes admin, struct bytes user);
/* Whether AUTHCID, having authenticated, may act as AUTHZID (RFC 4422 section 3.4.1): as itself; as anybody if it is
 * one of `proxyservers` or administers the cluster; as a user of its domain without special rights if it administers
 * that domain. */
bool auth_may_act_as(const struct config *c, struct bytes authcid, struct bytes authzid);

/* Whether NAME is one of `frontend_accounts`. */
bool auth_needs_tickets(const struct config *c, struct bytes name);

#endif
