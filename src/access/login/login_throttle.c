/* login_throttle.c - a map of addresses in a ring by when they were last heard of; one lock over both. */
#include "login_throttle.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "ip_address.h"
#include "list.h"
#include "map.h"
#include "net_address.h"

#define NETWORKS_MAX 256
#define TRIED_MAX 4
#define MAX_PROOFS 8
#define TRUST_MS (24ull * 3600 * 1000)
#define FAILURES_MAX 1000

/* The upper halves of two hashes. Zero: unused. */
struct proof {
	uint32_t who, what;
};

struct entry {
	struct list by_age;
	struct throttle_address address;
	unsigned failures;
	unsigned inside;           /* attempts that have begun and not ended */
	uint64_t next_ms;          /* when the next attempt may be looked at */
	uint64_t failed_ms;        /* the last failure */
	uint64_t trusted_ms;       /* until when it is trusted; 0: not */
	uint64_t tried[TRIED_MAX]; /* what failed last */
	unsigned tried_at, proofs_at;
	struct proof proofs[MAX_PROOFS];
};

/* What the configuration says. It never changes; another takes its place, and it stays until the gate is freed. */
struct rules {
	struct throttle_options o;
	struct ip_network networks[NETWORKS_MAX];
	size_t network_count;
	struct rules *older;
};

struct throttle {
	struct rules *_Atomic rules;
	pthread_mutex_t lock; /* guards the rest */
	struct map entries;   /* struct entry, owned */
	struct list by_age;   /* oldest first */
	size_t slowed;        /* entries with failures */
};

static struct rules *rules_new(const struct throttle_options *o, struct fault *why)
{
	struct rules *r = must_calloc(1, sizeof(*r));
	struct bytes word;

	r->o = *o;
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
	LIST_EACH(m, &g->by_age)
	free(LIST_OBJECT(m, struct entry, by_age));
	map_fini(&g->entries);
	(void)pthread_mutex_destroy(&g->lock);
	free(g);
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
	a.n = ip.n == 4 ? 4 : 8;
	memcpy(a.bytes, ip.bytes, a.n);
	return a;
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
	uint64_t ms = g->rules->o.delay_ms;

	if (n == 0 || ms == 0)
		return 0;
	for (; n > 1 && ms < g->rules->o.delay_max_ms; n--)
		ms *= 2;
	return ms < g->rules->o.delay_max_ms ? ms : g->rules->o.delay_max_ms;
}

static void drop(struct throttle *g, struct entry *e)
{
	(void)map_take(&g->entries, bytes_make(e->address.bytes, e->address.n));
	list_remove(&e->by_age);
	g->slowed -= e->failures > 0;
	free(e);
}

/* The entry of A, forgotten of what is long ago; made if it is not there and MAKE. */
static struct entry *entry_of(struct throttle *g, const struct throttle_address *a, uint64_t now, bool make)
{
	struct entry *e = map_get(&g->entries, bytes_make(a->bytes, a->n));

	if (e == NULL && make) {
		if (g->entries.n >= g->rules->o.max_addresses)
			drop(g, LIST_OBJECT(g->by_age.next, struct entry, by_age));
		e = must_calloc(1, sizeof(*e));
		e->address = *a;
		list_init(&e->by_age);
		(void)map_put(&g->entries, bytes_make(a->bytes, a->n), e);
	}
	if (e == NULL)
		return NULL;
	list_remove(&e->by_age);
	list_push(&g->by_age, &e->by_age);
	if (e->failures > 0 && now - e->failed_ms >= g->rules->o.forget_ms) {
		e->failures = 0;
		memset(e->tried, 0, sizeof(e->tried));
		g->slowed--;
	}
	return e;
}

bool throttle_enter(struct throttle *g, const struct throttle_address *a, uint64_t now, uint64_t *wait_ms_r)
{
	struct entry *e;
	bool may = true;

	*wait_ms_r = 0;
	if (a->n == 0)
		return true;
	(void)pthread_mutex_lock(&g->lock);
	e = entry_of(g, a, now, true);
	if (e->trusted_ms <= now) {
		unsigned n = e->failures +
		             (e->inside >= THROTTLE_SIDE_BY_SIDE ? e->inside - THROTTLE_SIDE_BY_SIDE + 1 : 0);
		uint64_t begins = e->next_ms > now ? e->next_ms : now;

		may = begins - now <= 2 * g->rules->o.delay_max_ms;
		if (may) {
			*wait_ms_r = begins - now;
			e->next_ms = begins + throttle_delay_ms(g, n);
		}
	}
	if (may)
		e->inside++;
	(void)pthread_mutex_unlock(&g->lock);
	return may;
}

void throttle_leave(struct throttle *g, const struct throttle_address *a)
{
	struct entry *e;

	if (a->n == 0)
		return;
	(void)pthread_mutex_lock(&g->lock);
	/* The table may have forgotten it, and begun again, meanwhile. */
	e = map_get(&g->entries, bytes_make(a->bytes, a->n));
	if (e != NULL && e->inside > 0)
		e->inside--;
	if (e != NULL && e->inside == 0 && e->failures == 0 && e->trusted_ms == 0)
		drop(g, e);
	(void)pthread_mutex_unlock(&g->lock);
}

static bool was_tried(const struct entry *e, uint64_t what)
{
	for (size_t i = 0; what != 0 && i < TRIED_MAX; i++) {
		if (e->tried[i] == what)
			return true;
	}
	return false;
}

unsigned throttle_failed(struct throttle *g, const struct throttle_address *a, uint64_t now, uint64_t what)
{
	struct entry *e;
	unsigned n = 0;

	if (a->n == 0)
		return 0;
	(void)pthread_mutex_lock(&g->lock);
	e = entry_of(g, a, now, true);
	if (e->trusted_ms <= now) {
		if (!was_tried(e, what) && e->failures < FAILURES_MAX) {
			uint64_t next;

			g->slowed += e->failures == 0;
			e->failures++;
			e->tried[e->tried_at++ % TRIED_MAX] = what;
			next = now + throttle_delay_ms(g, e->failures);
			e->next_ms = e->next_ms > next ? e->next_ms : next;
		}
		e->failed_ms = now;
		n = e->failures;
	}
	(void)pthread_mutex_unlock(&g->lock);
	return n;
}

static struct proof proof_of(uint64_t who, uint64_t what)
{
	return (struct proof){ (uint32_t)(who >> 32) | 1, (uint32_t)(what >> 32) | 1 };
}

static struct proof *find_proof(struct entry *e, uint32_t who)
{
	for (size_t i = 0; e != NULL && i < MAX_PROOFS; i++) {
		if (e->proofs[i].who == who)
			return &e->proofs[i];
	}
	return NULL;
}

void throttle_prove(struct throttle *g, const struct throttle_address *a, uint64_t who, uint64_t what)
{
	const struct proof given = proof_of(who, what);
	struct proof *p;
	struct entry *e;

	(void)pthread_mutex_lock(&g->lock);
	e = map_get(&g->entries, bytes_make(a->bytes, a->n));
	p = find_proof(e, given.who);
	if (e != NULL)
		*(p != NULL ? p : &e->proofs[e->proofs_at++ % MAX_PROOFS]) = given;
	(void)pthread_mutex_unlock(&g->lock);
}

bool throttle_is_proved(struct throttle *g, const struct throttle_address *a, uint64_t who, uint64_t what)
{
	const struct proof given = proof_of(who, what);
	struct proof *p;
	bool is_proved;

	(void)pthread_mutex_lock(&g->lock);
	p = find_proof(map_get(&g->entries, bytes_make(a->bytes, a->n)), given.who);
	is_proved = p != NULL && p->what == given.what;
	if (p != NULL && !is_proved)
		p->what = 0;
	(void)pthread_mutex_unlock(&g->lock);
	return is_proved;
}

void throttle_forget_proof(struct throttle *g, const struct throttle_address *a, uint64_t who)
{
	struct proof *p;

	(void)pthread_mutex_lock(&g->lock);
	p = find_proof(map_get(&g->entries, bytes_make(a->bytes, a->n)), proof_of(who, 0).who);
	if (p != NULL)
		p->what = 0;
	(void)pthread_mutex_unlock(&g->lock);
}

void throttle_trust(struct throttle *g, const struct throttle_address *a, uint64_t now)
{
	struct entry *e;

	if (a->n == 0)
		return;
	(void)pthread_mutex_lock(&g->lock);
	e = entry_of(g, a, now, true);
	e->trusted_ms = now + TRUST_MS;
	g->slowed -= e->failures > 0;
	e->failures = 0;
	(void)pthread_mutex_unlock(&g->lock);
}

bool throttle_is_trusted(struct throttle *g, const struct throttle_address *a, uint64_t now)
{
	const struct entry *e;
	bool is_trusted;

	if (a->n == 0)
		return true;
	(void)pthread_mutex_lock(&g->lock);
	e = map_get(&g->entries, bytes_make(a->bytes, a->n));
	is_trusted = e != NULL && e->trusted_ms > now;
	(void)pthread_mutex_unlock(&g->lock);
	return is_trusted;
}

size_t throttle_count(struct throttle *g)
{
	size_t n;

	(void)pthread_mutex_lock(&g->lock);
	n = g->slowed;
	(void)pthread_mutex_unlock(&g->lock);
	return n;
}
