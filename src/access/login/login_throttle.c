/* login_throttle.c - a map of addresses in a ring by when they were last heard of; one lock over both. */
#include "login_throttle.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "ip_address.h"
#include "json.h"
#include "list.h"
#include "map.h"
#include "net_address.h"

#define NETWORKS_MAX 256
#define TRUST_MS (24ull * 3600 * 1000)
#define GUESSES_PER_ADDRESS 8 /* on average, in a full table */
#define REFUSAL_SHOWN_MS 300000
#define MAX_SHOWN_ADDRESSES 5
#define CLIENT_PATIENCE_MS 5000

/* All trusted networks share one entry, which only recognizes repetitions. */
struct entry {
	struct list by_age;    /* unless it has attempts */
	struct list in_slowed; /* from its first guess */
	struct throttle_address address;
	struct address_gate gate;
	size_t attempts;
	uint64_t trusted_ms; /* until when it is trusted; 0: not */
	uint64_t shown_ms;   /* until when the status shows that it refuses known users */
};

/* What the configuration says. It never changes; another takes its place, and it stays until the gate is freed. */
struct rules {
	struct gate_rules gate;
	size_t max_addresses;
	struct ip_network networks[NETWORKS_MAX];
	size_t network_count;
	struct rules *older;
};

struct throttle {
	struct rules *_Atomic rules;
	pthread_mutex_t lock; /* guards the rest */
	struct map entries;   /* struct entry, owned */
	struct list by_age;   /* oldest first */
	struct list slowed;   /* entries that may have recent guesses */
	size_t guesses;       /* of all entries */
};

static struct rules *rules_new(const struct throttle_options *o, struct fault *why)
{
	struct rules *r = must_calloc(1, sizeof(*r));
	struct bytes word;

	r->gate = (struct gate_rules){ o->delay_ms, o->delay_max_ms, o->forget_ms };
	r->max_addresses = o->max_addresses;
	for (size_t i = 0; config_word(o->trusted, "login_trusted_networks", i, &word); i++) {
		if (i == NETWORKS_MAX || !ip_network_parse(word, &r->networks[i])) {
			(void)config_fault(o->trusted, "login_trusted_networks", why,
			                   "\"%.*s\" is no network such as 192.0.2.0/24 or 2001:db8::/32, "
			                   "or there are more than %d",
			                   BYTES_FMT(word), NETWORKS_MAX);
			free(r);
			return NULL;
		}
		r->network_count++;
	}
	return r;
}

struct throttle *throttle_new(const struct throttle_options *o, struct fault *why)
{
	struct rules *r = rules_new(o, why);
	struct throttle *g;

	if (r == NULL)
		return NULL;
	g = must_calloc(1, sizeof(*g));
	g->rules = r;
	list_init(&g->by_age);
	list_init(&g->slowed);
	(void)pthread_mutex_init(&g->lock, NULL);
	return g;
}

bool throttle_change(struct throttle *g, const struct throttle_options *o, struct fault *why)
{
	struct rules *r = rules_new(o, why);

	if (r == NULL)
		return false;
	r->older = g->rules;
	g->rules = r;
	return true;
}

static void free_address_entry(void *entry)
{
	struct entry *e = entry;

	gate_fini(&e->gate);
	free(e);
}

void throttle_free(struct throttle **gp)
{
	struct throttle *g = *gp;
	struct rules *r, *older;

	if (g == NULL)
		return;
	*gp = NULL;
	for (r = g->rules; r != NULL; r = older) {
		older = r->older;
		free(r);
	}
	map_fini_with(&g->entries, free_address_entry);
	(void)pthread_mutex_destroy(&g->lock);
	free(g);
}

static struct throttle_address address_group(const struct ip_address *ip)
{
	struct throttle_address a = { .n = ip->n == 4 ? 4 : 8 };

	memcpy(a.bytes, ip->bytes, a.n);
	return a;
}

bool throttle_address_parse(struct bytes text, struct throttle_address *a_r, struct fault *why)
{
	struct ip_network network;

	if (!ip_network_parse(text, &network))
		return fault_set(why, FAULT_CLIENT, "expected an address such as 192.0.2.7 or 2001:db8::/64");
	if (network.bits != 8 * network.base.n && network.bits != 64)
		return fault_set(why, FAULT_CLIENT, "logins are slowed for one IPv4 address or one IPv6 /64");
	*a_r = address_group(&network.base);
	return true;
}

static struct throttle_address counted_address(const struct rules *rules, const char *peer, bool is_told)
{
	struct throttle_address a = { .n = 0 };
	struct ip_address ip;

	if (!ip_address_parse(net_address_host(bytes_of(peer)), &ip))
		return a;
	for (size_t i = 0; i < rules->network_count; i++) {
		if (ip_network_has(&rules->networks[i], &ip) && !(is_told && ip_address_is_loopback(&ip)))
			return a;
	}
	return address_group(&ip);
}

struct throttle_address throttle_address_of(const struct throttle *g, const char *peer)
{
	return counted_address(g->rules, peer, false);
}

struct throttle_address throttle_address_told(const struct throttle *g, const char *peer)
{
	return counted_address(g->rules, peer, true);
}

uint64_t throttle_delay_ms(const struct throttle *g, unsigned n)
{
	return gate_delay_ms(&g->rules->gate, n);
}

static struct bytes address_key(const struct throttle_address *a)
{
	return a->n > 0 ? bytes_make(a->bytes, a->n) : BYTES_LIT("trusted");
}

static void drop(struct throttle *g, struct entry *e)
{
	(void)map_take(&g->entries, address_key(&e->address));
	list_remove(&e->by_age);
	list_remove(&e->in_slowed);
	g->guesses -= e->gate.guess_count;
	free_address_entry(e);
}

/* The entry of A, which stays in the table until release_entry(). */
static struct entry *hold_entry(struct throttle *g, const struct throttle_address *a)
{
	struct entry *e = map_get(&g->entries, address_key(a));

	if (e == NULL) {
		e = must_calloc(1, sizeof(*e));
		e->address = *a;
		list_init(&e->by_age);
		list_init(&e->in_slowed);
		gate_init(&e->gate);
		(void)map_put(&g->entries, address_key(a), e);
	}
	list_remove(&e->by_age);
	e->attempts++;
	return e;
}

static void release_entry(struct throttle *g, struct entry *e)
{
	const size_t max = g->rules->max_addresses;

	if (--e->attempts == 0 && e->gate.guess_count == 0 && e->trusted_ms == 0) {
		drop(g, e);
		return;
	}
	while (!list_is_empty(&g->by_age) &&
	       (g->entries.n > max || g->guesses > max * GUESSES_PER_ADDRESS + GATE_MAX_GUESSES))
		drop(g, LIST_OBJECT(list_shift(&g->by_age), struct entry, by_age));
	if (e->attempts == 0)
		list_push(&g->by_age, &e->by_age);
}

static bool is_trusted_entry(const struct entry *e, uint64_t now)
{
	return e->address.n == 0 || e->trusted_ms > now;
}

/* Takes the lock. NULL: A has no entry. */
static struct entry *lock_entry(struct throttle *g, const struct throttle_address *a)
{
	(void)pthread_mutex_lock(&g->lock);
	return map_get(&g->entries, address_key(a));
}

void throttle_enter(struct throttle *g, const struct throttle_address *a, struct gate_attempt *attempt, uint64_t now)
{
	const struct gate_rules *rules = &g->rules->gate;
	struct entry *e;

	(void)pthread_mutex_lock(&g->lock);
	e = hold_entry(g, a);
	gate_enter(&e->gate, rules, attempt, is_trusted_entry(e, now) || gate_delay_ms(rules, 1) == 0, now);
	(void)pthread_mutex_unlock(&g->lock);
}

enum gate_state throttle_poll(struct throttle *g, const struct throttle_address *a, struct gate_attempt *attempt,
                              uint64_t now, uint64_t *wait_ms_r)
{
	struct entry *e = lock_entry(g, a);
	const enum gate_state state = gate_poll(&e->gate, &g->rules->gate, attempt, now, wait_ms_r);

	if (state == GATE_REFUSED && attempt->lane == LANE_KNOWN_TURN)
		e->shown_ms = now + REFUSAL_SHOWN_MS;
	(void)pthread_mutex_unlock(&g->lock);
	return state;
}

bool throttle_leave(struct throttle *g, const struct throttle_address *a, struct gate_attempt *attempt,
                    enum gate_outcome outcome, uint64_t now)
{
	struct entry *e = lock_entry(g, a);
	bool is_guess;

	/* A client that gives up, as Postfix does after 10 s, is refused in effect. */
	if (!attempt->is_admitted && attempt->lane == LANE_KNOWN_TURN &&
	    now >= attempt->entered_ms + CLIENT_PATIENCE_MS)
		e->shown_ms = now + REFUSAL_SHOWN_MS;
	g->guesses -= e->gate.guess_count;
	is_guess = gate_leave(&e->gate, &g->rules->gate, attempt, outcome, now);
	g->guesses += e->gate.guess_count;
	if (is_guess && !is_trusted_entry(e, now) && list_is_empty(&e->in_slowed))
		list_push(&g->slowed, &e->in_slowed);
	release_entry(g, e);
	(void)pthread_mutex_unlock(&g->lock);
	return is_guess;
}

unsigned throttle_guesses(struct throttle *g, const struct throttle_address *a, uint64_t now)
{
	const struct entry *e = lock_entry(g, a);
	const unsigned n = e == NULL || is_trusted_entry(e, now) ? 0
	                                                         : gate_recent_guesses(&e->gate, &g->rules->gate, now);

	(void)pthread_mutex_unlock(&g->lock);
	return n;
}

void throttle_trust(struct throttle *g, const struct throttle_address *a, uint64_t now)
{
	struct entry *e;

	if (a->n == 0)
		return;
	(void)pthread_mutex_lock(&g->lock);
	e = hold_entry(g, a);
	e->trusted_ms = now + TRUST_MS;
	list_remove(&e->in_slowed);
	release_entry(g, e);
	(void)pthread_mutex_unlock(&g->lock);
}

bool throttle_is_trusted(struct throttle *g, const struct throttle_address *a, uint64_t now)
{
	const struct entry *e;
	bool is_trusted;

	if (a->n == 0)
		return true;
	e = lock_entry(g, a);
	is_trusted = e != NULL && is_trusted_entry(e, now);
	(void)pthread_mutex_unlock(&g->lock);
	return is_trusted;
}

size_t throttle_count(struct throttle *g, uint64_t now)
{
	size_t n = 0;

	(void)pthread_mutex_lock(&g->lock);
	LIST_EACH(m, &g->slowed)
	{
		const struct entry *e = LIST_OBJECT(m, struct entry, in_slowed);

		if (gate_recent_guesses(&e->gate, &g->rules->gate, now) > 0)
			n++;
		else if (e->shown_ms <= now)
			list_remove(m);
	}
	(void)pthread_mutex_unlock(&g->lock);
	return n;
}

static void begin_address_object(const struct throttle_address *a, struct buffer *to)
{
	char text[INET6_ADDRSTRLEN];
	uint8_t bytes[16] = { 0 };

	memcpy(bytes, a->bytes, a->n);
	(void)inet_ntop(a->n == 4 ? AF_INET : AF_INET6, bytes, text, sizeof(text));
	buffer_addf(to, "{\"address\":\"%s%s\"", text, a->n == 4 ? "" : "/64");
}

struct slowed_address {
	struct throttle_address address;
	unsigned failures;
	uint64_t pause_ms;
};

static struct slowed_address describe_slowed(const struct throttle *g, const struct entry *e, uint64_t now)
{
	return (struct slowed_address){ .address = e->address,
		                        .failures = gate_recent_guesses(&e->gate, &g->rules->gate, now),
		                        .pause_ms = e->gate.next_turn_ms > now ? e->gate.next_turn_ms - now : 0 };
}

static void add_slowed_array(const struct slowed_address *slowed, size_t n, struct buffer *to)
{
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < n && slowed[i].failures > 0; i++) {
		buffer_add_str(to, i > 0 ? "," : "");
		begin_address_object(&slowed[i].address, to);
		json_key_u64(to, "failures", slowed[i].failures);
		json_key_u64(to, "pause_s", (slowed[i].pause_ms + 999) / 1000);
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}

void throttle_list(struct throttle *g, uint64_t now, struct buffer *to)
{
	struct slowed_address worst[MAX_LISTED_ADDRESSES + 1] = { 0 }; /* sorted; the last one drops out */

	(void)pthread_mutex_lock(&g->lock);
	LIST_EACH(m, &g->slowed)
	{
		const struct slowed_address slowed = describe_slowed(g, LIST_OBJECT(m, struct entry, in_slowed), now);
		size_t i = MAX_LISTED_ADDRESSES;

		for (; i > 0 && worst[i - 1].failures < slowed.failures; i--)
			worst[i] = worst[i - 1];
		worst[i] = slowed;
	}
	(void)pthread_mutex_unlock(&g->lock);
	add_slowed_array(worst, MAX_LISTED_ADDRESSES, to);
}

void throttle_clear(struct throttle *g, const struct throttle_address *a, uint64_t now, struct buffer *to)
{
	struct slowed_address before;
	struct entry *e;

	(void)pthread_mutex_lock(&g->lock);
	e = hold_entry(g, a);
	before = describe_slowed(g, e, now);
	g->guesses -= e->gate.guess_count;
	gate_clear(&e->gate, &g->rules->gate, now);
	e->shown_ms = 0;
	list_remove(&e->in_slowed);
	release_entry(g, e);
	(void)pthread_mutex_unlock(&g->lock);
	add_slowed_array(&before, 1, to);
}

static void add_refusing_address(const struct throttle *g, const struct entry *e, uint64_t now, struct buffer *to)
{
	begin_address_object(&e->address, to);
	buffer_add_str(to, ",\"causes\":[");
	gate_add_causes(&e->gate, &g->rules->gate, now, to);
	buffer_add_str(to, "]}");
}

void throttle_status_json(struct throttle *g, uint64_t now, struct buffer *to)
{
	size_t shown = 0;

	(void)pthread_mutex_lock(&g->lock);
	for (struct list *m = g->slowed.next; m != &g->slowed && shown < MAX_SHOWN_ADDRESSES; m = m->next) {
		const struct entry *e = LIST_OBJECT(m, struct entry, in_slowed);

		if (e->shown_ms <= now)
			continue;
		if (shown == 0)
			json_key(to, "refused_users");
		buffer_add_u8(to, shown++ == 0 ? '[' : ',');
		add_refusing_address(g, e, now, to);
	}
	(void)pthread_mutex_unlock(&g->lock);
	if (shown > 0)
		buffer_add_u8(to, ']');
}
