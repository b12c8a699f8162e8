/* login_throttle.h - a bounded table with a gate (address_gate.h) for each address that sends passwords.
 *
 * An address is an IPv4 address or the /64 of an IPv6 one. A full table forgets the address that has been quiet
 * longest. The caller supplies the time. Any thread. */
#ifndef ROOST_LOGIN_LOGIN_THROTTLE_H
#define ROOST_LOGIN_LOGIN_THROTTLE_H

#include "address_gate.h"
#include "config.h"

#define MAX_LISTED_ADDRESSES 100

struct throttle;

struct throttle_options {
	uint64_t delay_ms, delay_max_ms, forget_ms;
	size_t max_addresses;
	const struct config *trusted; /* networks in `login_trusted_networks`, which are not held up; lent */
};

/* NULL with WHY: a word of `login_trusted_networks` is no network. */
struct throttle *throttle_new(const struct throttle_options *options, struct fault *why);
/* Let it go by OPTIONS from here on; max_addresses counts for new addresses. One thread at a time. False with WHY, and
 * nothing changed. */
bool throttle_change(struct throttle *g, const struct throttle_options *options, struct fault *why);
void throttle_free(struct throttle **g);

/* 4 or 8 bytes that stand for an address; n 0: it is trusted, or none. */
struct throttle_address {
	uint8_t bytes[8];
	size_t n;
};
/* PEER is "192.0.2.1:4711" or "[2001:db8::1]:4711" (conn_peer()). */
struct throttle_address throttle_address_of(const struct throttle *g, const char *peer);
/* The same behind a balancer, where loopback may stand for anybody and is not trusted. */
struct throttle_address throttle_address_told(const struct throttle *g, const char *peer);
/* TEXT is an IP address, or an IPv6 /64. False with WHY: it is something else. */
bool throttle_address_parse(struct bytes text, struct throttle_address *a_r, struct fault *why);

/* As gate_enter(), gate_poll() and gate_leave(). Every attempt that enters must leave. Its wake() is called under the
 * table's lock, on any thread. */
void throttle_enter(struct throttle *g, const struct throttle_address *a, struct gate_attempt *attempt,
                    uint64_t now_ms);
enum gate_state throttle_poll(struct throttle *g, const struct throttle_address *a, struct gate_attempt *attempt,
                              uint64_t now_ms, uint64_t *wait_ms_r);
bool throttle_leave(struct throttle *g, const struct throttle_address *a, struct gate_attempt *attempt,
                    enum gate_outcome outcome, uint64_t now_ms);
/* The guesses from A in the last forget_ms; 0 if it is trusted. */
unsigned throttle_guesses(struct throttle *g, const struct throttle_address *a, uint64_t now_ms);
/* One of `proxyservers` has authenticated from there, so that many users' attempts will come from there: trusted for a
 * day. */
void throttle_trust(struct throttle *g, const struct throttle_address *a, uint64_t now_ms);
/* Whether A is in a trusted network, or throttle_trust() still holds for it. */
bool throttle_is_trusted(struct throttle *g, const struct throttle_address *a, uint64_t now_ms);
/* The delay after N failures. */
uint64_t throttle_delay_ms(const struct throttle *g, unsigned n);
/* The addresses with a guess in the last forget_ms. */
size_t throttle_count(struct throttle *g, uint64_t now_ms);
/* Append those with the most guesses as a JSON array of at most MAX_LISTED_ADDRESSES {address, failures, pause_s}. */
void throttle_list(struct throttle *g, uint64_t now_ms, struct buffer *to);
/* Forget the guesses from A, and append such an array, which has A's former state if it had recent ones. */
void throttle_clear(struct throttle *g, const struct throttle_address *a, uint64_t now_ms, struct buffer *to);
/* Append "refused_users" to a JSON object, if known users have recently got no turn. */
void throttle_status_json(struct throttle *g, uint64_t now_ms, struct buffer *to);

#endif
