/* locations_interim.c - when the interim copy (interim.h) runs, and when it answers instead of the mailbox list. */
#include "locations_private.h"

#include "interim.h"
#include "key_ranges.h"
#include "log.h"
#include "on_demand.h"
#include "registry.h"

/* A list that arrives within one period needs no interim copy. */
#define LOOK_MS 250

/* While a server is awaited, an old copy has mailboxes that the directory lacks. */
static void choose_copy(void *arg)
{
	struct locations *p = arg;
	const bool uses_interim = p->is_behind && interim_is_active(p->interim) &&
	                          !(interim_has_awaited(p->interim) && atomic_load(&p->is_ready));

	if (atomic_exchange(&p->uses_interim, uses_interim) == uses_interim || !uses_interim)
		return;
	log_event(LOG_INFO, "frontend.interim.serving");
	p->o.events->serving(p->o.arg);
	locations_sync_again(p);
}

static void ignore_sync(void *unused)
{
	(void)unused;
}

static void look_at_copies(void *arg)
{
	struct locations *p = arg;

	if (!locations_is_followed(p)) {
		p->is_behind = true;
		choose_copy(p);
	} else if (p->is_behind) {
		locations_sync(p, ignore_sync, NULL); /* locations_caught_up() follows */
	} else if (registry_is_current() && !registry_is_behind()) {
		interim_stop(p->interim);
		timer_free(&p->interim_timer);
		return;
	}
	interim_run(p->interim);
}

static void start_for_reader(void *arg)
{
	struct locations *p = arg;

	if (p->client != NULL)
		locations_start_interim(p);
}

void locations_open_interim(struct locations *p)
{
	p->interim = interim_new(p->home, p->o.config, p->o.tls, choose_copy, start_for_reader, p);
}

/* The jobs end the answer to XWATCH, so the servers are known by then. */
void locations_start_interim(struct locations *p)
{
	if (p->interim_timer != NULL || !locations_has_user_jobs(p) ||
	    mupdate_client_level(p->client) < MUPDATE_LEVEL_RANGES)
		return;
	p->interim_timer = timer_new(p->home, look_at_copies, p);
	timer_start(p->interim_timer, LOOK_MS, LOOK_MS);
}

void locations_stop_interim(struct locations *p)
{
	timer_free(&p->interim_timer);
	interim_stop(p->interim);
}

void locations_caught_up(struct locations *p)
{
	p->is_behind = false;
	choose_copy(p);
}

struct kv_txn *locations_read_interim(struct locations *p)
{
	return atomic_load(&p->uses_interim) ? interim_read(p->interim) : NULL;
}

struct kv_txn *locations_read_interim_at(struct locations *p, struct bytes name)
{
	struct kv_txn *t = locations_read_interim(p);
	struct buffer end = { 0 };
	struct bytes value, gap;

	if (t == NULL || name.n == 0 || name.n > KV_KEY_MAX || kv_get(t, T_MAILBOX, name, &value) == KV_OK ||
	    !key_ranges_find_gap(t, KNOWN_NAMES, name, BYTES_NONE, &gap) || !bytes_equal(gap, name))
		return t;
	/* The mailboxes below it are likely to be needed next. */
	buffer_add(&end, name);
	buffer_add_u8(&end, '.' + 1);
	interim_ask(p->interim, KNOWN_NAMES, name, buffer_bytes(&end), INTERIM_FEW);
	buffer_fini(&end);
	kv_end(&t);
	return NULL;
}

void locations_each(struct locations *p, struct bytes prefix, locations_each_fn *fn, void *arg)
{
	struct kv_txn *t = locations_read_interim(p);
	struct buffer end = { 0 };
	struct bytes gap;

	if (t == NULL) {
		locations_each_from(p, prefix, prefix, fn, arg);
		return;
	}
	key_range_end(prefix, &end);
	if (prefix.n > KV_KEY_MAX || !key_ranges_find_gap(t, KNOWN_NAMES, prefix, buffer_bytes(&end), &gap)) {
		(void)locations_walk(p, t, prefix, prefix, BYTES_NONE, fn, arg);
	} else if (bytes_equal(gap, prefix)) {
		interim_ask(p->interim, KNOWN_NAMES, gap, buffer_bytes(&end), INTERIM_FEW);
		locations_each_from(p, prefix, gap, fn, arg);
	} else if (locations_walk(p, t, prefix, prefix, gap, fn, arg)) {
		interim_ask(p->interim, KNOWN_NAMES, gap, buffer_bytes(&end), INTERIM_MANY);
		locations_each_from(p, prefix, gap, fn, arg);
	}
	buffer_fini(&end);
	kv_end(&t);
}
