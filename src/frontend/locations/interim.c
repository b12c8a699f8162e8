/* interim.c - the connection of the interim copy, and the changes that arrive on it. */
#include "interim_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "on_demand.h"
#include "registry_link.h"

/* A copy that outgrows it is emptied. */
#define MAP_SIZE (1u << 30)
#define SILENCE_MS 5000

static_assert((int)KNOWN_NAMES == (int)T_COUNT, "the first tables are those of the complete copy");
static const char *const interim_tables[INTERIM_TABLES] = { "mailbox",      "meta",         "known-names",
	                                                    "known-grants", "known-groups", "known-registry",
	                                                    "registry" };

static void set_active(struct interim *i, bool is_active)
{
	if (atomic_exchange(&i->is_active, is_active) == is_active)
		return;
	on_demand_set_active(is_active);
	i->changed(i->arg);
}

static struct kv *new_interim_store(struct fault *why)
{
	return kv_open_temporary("interim", MAP_SIZE, interim_tables, INTERIM_TABLES, why);
}

/* The disk may have filled since the store was opened. A new one is then in memory. This is tried only once. */
static bool replace_interim_store(struct interim *i)
{
	struct fault why;
	struct kv *fresh = i->failed_kv == NULL ? new_interim_store(&why) : NULL;

	if (fresh != NULL)
		i->failed_kv = atomic_exchange(&i->kv, fresh);
	return fresh != NULL;
}

static void abandon_connection(struct interim *i, const struct fault *why)
{
	log_event(LOG_ERROR, "frontend.interim.unwritable", LOG_FAULT(why));
	i->has_failed = true;
	set_active(i, false);
	if (i->client != NULL && replace_interim_store(i))
		mupdate_client_reconnect(i->client, why->what);
	else if (i->client != NULL)
		mupdate_client_again(i->client, why->what);
}

struct kv_txn *interim_writing(struct interim *i)
{
	struct fault why;

	if (i->txn == NULL && i->is_subscribed && !i->has_failed) {
		i->txn = kv_write(i->kv, &why);
		if (i->txn == NULL)
			abandon_connection(i, &why);
		else
			timer_start(i->commit, 0, 0);
	}
	return i->txn;
}

void interim_commit(struct interim *i)
{
	struct fault why;
	bool is_usable;

	if (i->txn == NULL)
		return;
	is_usable = interim_is_active(i) || interim_require_site(i, i->txn);
	if (kv_commit(&i->txn, &why))
		set_active(i, is_usable);
	else
		abandon_connection(i, &why);
}

static void end_turn(void *arg)
{
	interim_commit(arg);
}

void interim_put_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct kv_txn *t = interim_writing(arg);

	if (t != NULL && name.n > 0 && name.n <= KV_KEY_MAX)
		locations_put(t, 0, name, location, is_active, acl);
}

static void delete_mailbox(void *arg, struct bytes name)
{
	struct kv_txn *t = interim_writing(arg);

	if (t != NULL)
		locations_remove(t, name);
}

static void take_registry_line(void *arg, struct bytes word, struct bytes text)
{
	struct interim *i = arg;

	if (bytes_equal_str(word, "XREG") && interim_writing(i) != NULL) {
		interim_put_registry(i->txn, text);
	} else if (bytes_equal_str(word, "XREGASK")) {
		interim_commit(i);
		(void)mupdate_client_send(i->client, "XREGACK", &text, 1, NULL, NULL, NULL);
	}
}

static void take_awaited(void *arg, struct bytes servers)
{
	struct interim *i = arg;

	interim_commit(i);
	atomic_store(&i->has_awaited, servers.n > 0);
	i->changed(i->arg);
}

/* The first commit asks for the site's records. */
static void empty_tables(struct interim *i)
{
	for (size_t table = 0; table < INTERIM_TABLES && interim_writing(i) != NULL; table++)
		(void)kv_clear(i->txn, table);
}

static void registry_followed(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct interim *i = arg;

	registry_set_stand_in_horizon(registry_horizon_parse(bytes_from(text, REGISTRY_HORIZON_OFFSET)).version);
	i->is_subscribed = outcome == MUPDATE_OUTCOME_OK;
	if (i->is_subscribed)
		empty_tables(i);
	else if (outcome != MUPDATE_OUTCOME_LOST)
		mupdate_client_again(i->client, "the mupdate server cannot read its registry");
}

static void subscribe(void *arg, bool is_roost)
{
	struct interim *i = arg;

	(void)is_roost;
	i->has_failed = false;
	if (mupdate_client_level(i->client) < MUPDATE_LEVEL_RANGES) {
		mupdate_client_again(i->client, "this mupdate server cannot send parts of its list");
		return;
	}
	mupdate_client_follow_changes(i->client);
	(void)mupdate_client_send(i->client, "XREGFOLLOW", NULL, 0, NULL, registry_followed, i);
}

static void unsubscribe(void *arg)
{
	struct interim *i = arg;

	i->is_subscribed = false;
	kv_end(&i->txn);
	set_active(i, false);
}

struct interim *interim_new(struct loop *home, const struct config *config, struct tls_context *tls, loop_fn *changed,
                            loop_fn *wanted, void *arg)
{
	static const struct mupdate_client_events interim_events = { .on_up = subscribe,
		                                                     .on_down = unsubscribe,
		                                                     .on_record = interim_put_mailbox,
		                                                     .on_deleted = delete_mailbox,
		                                                     .on_awaited = take_awaited,
		                                                     .on_registry = take_registry_line };
	struct interim *i = must_calloc(1, sizeof(*i));

	i->home = home;
	i->client_options = (struct mupdate_client_options){
		.config = config, .tls = tls, .is_watcher = true, .events = &interim_events, .arg = i
	};
	i->changed = changed;
	i->wanted = wanted;
	i->arg = arg;
	i->stand_in = interim_stand_in(i);
	(void)pthread_mutex_init(&i->lock, NULL);
	registry_set_stand_in(&i->stand_in);
	return i;
}

static bool open_store(struct interim *i)
{
	struct fault why;

	if (i->kv != NULL || i->has_failed)
		return i->kv != NULL;
	i->kv = new_interim_store(&why);
	if (i->kv == NULL)
		abandon_connection(i, &why);
	return i->kv != NULL;
}

void interim_run(struct interim *i)
{
	if (i->client == NULL && open_store(i)) {
		i->commit = timer_new(i->home, end_turn, i);
		i->client = mupdate_client_start(i->home, &i->client_options);
	} else if (i->unanswered > 0 && clock_mono_ms() - i->progress_ms >= SILENCE_MS) {
		mupdate_client_reconnect(i->client, "the mupdate server does not answer questions");
	} else if (!interim_is_active(i)) {
		(void)interim_writing(i); /* its commit repeats a question that was refused */
	}
}

void interim_stop(struct interim *i)
{
	unsubscribe(i);
	mupdate_client_stop(&i->client);
	timer_free(&i->commit);
	i->has_failed = false;
}

void interim_free(struct interim **ip)
{
	struct interim *i = *ip;
	struct kv *kv;

	if (i == NULL)
		return;
	*ip = NULL;
	registry_set_stand_in(NULL);
	interim_free_questions(i);
	kv = i->kv;
	kv_close(&kv);
	kv_close(&i->failed_kv);
	(void)pthread_mutex_destroy(&i->lock);
	free(i);
}

struct mupdate_client *interim_client(struct interim *i)
{
	return i->client;
}

bool interim_is_active(const struct interim *i)
{
	return atomic_load(&i->is_active);
}

bool interim_has_awaited(const struct interim *i)
{
	return interim_is_active(i) && atomic_load(&i->has_awaited);
}

struct kv_txn *interim_read(struct interim *i)
{
	struct kv_txn *t;

	if (!interim_is_active(i) || loop_current() == NULL)
		return NULL;
	t = kv_read(i->kv, NULL);
	if (t == NULL)
		on_demand_count_miss();
	return t;
}
