/* login_throttle.h - who has failed to log in from where: a bounded table of addresses that forgets, and how long the
 * next attempt from each has to wait.
 *
 * An address is an IPv4 address or the /64 of an IPv6 one. After N failures attempts from there follow each other no
 * faster than delay_ms, twice that, four times, ... up to delay_max_ms apart, however many connections they come over;
 * one that would have to wait longer than twice delay_max_ms is turned away. The same wrong password again is no new
 * failure: it tells the guesser nothing, and is what a forgotten device does all day. After forget_ms without a failure
 * an address is like any other. When the table is full the address that has been quiet longest is forgotten. Time is
 * given by the caller. Any thread. */
#ifndef ROOST_LOGIN_LOGIN_THROTTLE_H
#define ROOST_LOGIN_LOGIN_THROTTLE_H

#include "config.h"

/* Attempts from one address that may be looked at side by side before the further ones count as failures. */
#define THROTTLE_SIDE_BY_SIDE 16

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

/* An attempt begins: *WAIT_MS_R is how long it has to wait before anybody looks at it. False: too many wait already.
 * Each that may begin ends with throttle_leave(). */
bool throttle_enter(struct throttle *g, const struct throttle_address *a, uint64_t now_ms, uint64_t *wait_ms_r);
void throttle_leave(struct throttle *g, const struct throttle_address *a);
/* It failed. WHAT stands for what was tried (a keyed hash of name and secret); 0: cannot be told. Returns how many
 * failures the address has by now; 0: it is trusted. */
unsigned throttle_failed(struct throttle *g, const struct throttle_address *a, uint64_t now_ms, uint64_t what);
/* For clients that cannot keep a connection, and so log in for each request. WHO and WHAT are keyed hashes of the name,
 * and of the name with its secret. Once a throttled address has proved credentials, they need not wait again. Any other
 * secret for that name ends this, or the missing delay would mark the right one among many guesses. */
void throttle_prove(struct throttle *g, const struct throttle_address *a, uint64_t who, uint64_t what);
bool throttle_is_proved(struct throttle *g, const struct throttle_address *a, uint64_t who, uint64_t what);
void throttle_forget_proof(struct throttle *g, const struct throttle_address *a, uint64_t who);
/* One of `proxyservers` has authenticated from there, so that many users' attempts will come from there: trusted for a
 * day. */
void throttle_trust(struct throttle *g, const struct throttle_address *a, uint64_t now_ms);
/* Whether A is in a trusted network, or throttle_trust() still holds for it. */
bool throttle_is_trusted(struct throttle *g, const struct throttle_address *a, uint64_t now_ms);
/* The delay after N failures. */
uint64_t throttle_delay_ms(const struct throttle *g, unsigned n);
/* Addresses that are held up. */
size_t throttle_count(struct throttle *g);

#endif
