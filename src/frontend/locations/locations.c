/* locations.c - asking the list: mailboxes are in LMDB, where locations_update.c writes them; servers and their masters
 * are in memory, under a lock. */
#include "locations_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "cursor.h"
#include "interim.h"
#include "json.h"
#include "kv_copy.h"
#include "kv_verify.h"
#include "location.h"
#include "log.h"
#include "names.h"

#define TRY_DOWN_MS 10000

static const char *const tables[T_COUNT] = { "mailbox", "meta" };

bool locations_decode(struct bytes value, uint64_t *generation_r, bool *active_r, struct bytes *location_r,
                      struct bytes *acl_r)
{
	struct cursor c = cursor_of(value);
	uint8_t active;

	if (!cursor_u64le(&c, generation_r) || !cursor_u8(&c, &active) || !cursor_bytes32(&c, UINT32_MAX, location_r) ||
	    !cursor_bytes32(&c, UINT32_MAX, acl_r))
		return false;
	*active_r = active != 0;
	return true;
}

void locations_put(struct kv_txn *t, uint64_t generation, struct bytes name, struct bytes location, bool is_active,
                   struct bytes acl)
{
	struct buffer b = { 0 };

	locations_set_grants(t, name, acl);
	buffer_add_u64le(&b, generation);
	buffer_add_u8(&b, is_active);
	buffer_add_bytes32(&b, location);
	buffer_add_bytes32(&b, acl);
	(void)kv_put(t, T_MAILBOX, name, buffer_bytes(&b));
	buffer_fini(&b);
}

struct bytes locations_server_key(char key_r[LOCATIONS_SERVER_MAX], struct bytes name)
{
	name = bytes_sub(name, 0, LOCATIONS_SERVER_MAX - 1);
	bytes_lower((uint8_t *)key_r, name);
	key_r[name.n] = '\0';
	return bytes_of(key_r);
}

struct known_server *locations_server_of(struct locations *p, struct bytes name, bool create)
{
	char lower[LOCATIONS_SERVER_MAX];
	const struct bytes key = locations_server_key(lower, name);
	struct known_server *s = map_get(&p->servers, key);

	if (s == NULL && create) {
		s = must_calloc(1, sizeof(*s));
		(void)map_put(&p->servers, key, s);
	}
	return s;
}

void locations_copy_text(char *to, size_t size, struct bytes text)
{
	(void)snprintf(to, size, "%.*s", BYTES_FMT(text));
}

/* The list's place on disk; the caller frees. That of a successor is another as long as there are two. */
static char *place_of(const struct config *config, bool is_successor)
{
	return must_printf("%s/mailboxes%s", config_string(config, "configdirectory"), is_successor ? ".next" : "");
}

/* Begin where the other process is, with all that it knows of servers that the directory may have forgotten. Without it
 * the list is read from the directory before this process serves. */
static void copy_list(const struct locations *p, size_t map_size)
{
	char *from = place_of(p->o.config, false);
	struct fault why;

	if (!kv_copy_duplicate(from, p->dir, map_size, tables, T_COUNT, &why))
		log_event(LOG_WARNING, "frontend.list.not_copied", LOG_FAULT(&why));
	free(from);
}

static void discard_next(const struct config *config)
{
	char *next = place_of(config, true);

	kv_copy_discard(next);
	free(next);
}

struct locations *locations_open(struct loop *home, const struct locations_options *options, struct fault *why)
{
	struct locations *p = must_calloc(1, sizeof(*p));
	const struct mupdate_client_options mo = { .config = options->config,
		                                   .tls = options->tls,
		                                   .roster = options->roster,
		                                   .is_follower = true,
		                                   .is_watcher = true,
		                                   .syncs_registry = true,
		                                   .events = &locations_events,
		                                   .arg = p };
	size_t map_size = (size_t)config_number(options->config, "index_map_size");
	struct bytes value;
	const struct kv_sum sum = { T_META, BYTES_LIT("sum"), KV_VERIFIED_AT_START };
	struct kv_txn *t;
	bool is_whole;

	p->o = *options;
	p->home = home;
	p->part = options->is_successor ? LOCATIONS_SUCCESSOR : LOCATIONS_ONLY;
	(void)pthread_mutex_init(&p->lock, NULL);
	p->dir = place_of(options->config, options->is_successor);
	if (options->is_successor)
		copy_list(p, map_size);
	else
		discard_next(options->config);
	p->kv = kv_copy_open(p->dir, map_size, tables, T_COUNT, &sum, BYTES_LIT("stamp"), &is_whole, why);
	if (p->kv == NULL) {
		(void)fault_context(why, "the mailbox list (it may be removed: it is then fetched again)");
		locations_free(&p);
		return NULL;
	}
	locations_open_grants(p);
	t = kv_read(p->kv, why);
	if (is_whole && t != NULL && kv_get(t, T_META, BYTES_LIT("generation"), &value) == KV_OK) {
		struct cursor c = cursor_of(value);

		atomic_store(&p->is_ready, cursor_u64le(&c, &p->generation));
		locations_read_position(p, t);
	}
	kv_end(&t);
	locations_recall_servers(p);
	p->commit = timer_new(home, locations_commit, p);
	locations_open_interim(p);
	p->client = mupdate_client_start(home, &mo);
	return p;
}

void locations_succeed(struct locations *p)
{
	char *place = place_of(p->o.config, false);
	struct fault why;

	locations_commit(p);
	if (!kv_copy_move(p->kv, place, &why))
		log_event(LOG_WARNING, "frontend.list.unwritable", LOG_FAULT(&why));
	free(p->dir);
	p->dir = place;
	p->part = LOCATIONS_ONLY;
	if (atomic_load(&p->is_connected) && mupdate_client_level(p->client) > 0)
		locations_introduce(p);
}

void locations_retire(struct locations *p)
{
	p->part = LOCATIONS_RETIRED;
	kv_copy_leave(p->kv);
}

bool locations_is_followed(const struct locations *p)
{
	return atomic_load(&p->is_followed);
}

void locations_stop(struct locations *p)
{
	struct fault why;

	mupdate_client_stop(&p->client);
	locations_stop_interim(p);
	locations_commit(p);
	timer_free(&p->commit);
	if (p->part == LOCATIONS_ONLY && kv_copy_is_whole(p->dir) &&
	    (!kv_sync(p->kv, &why) || !kv_copy_mark(p->dir, true, &why)))
		log_event(LOG_WARNING, "frontend.list.unwritable", LOG_FAULT(&why));
}

void locations_free(struct locations **pp)
{
	struct locations *p = *pp;

	if (p == NULL)
		return;
	*pp = NULL;
	map_fini_with(&p->servers, locations_free_server);
	map_fini(&p->awaited);
	map_fini(&p->settling);
	buffer_fini(&p->position);
	map_fini_with(&p->loads, free);
	interim_free(&p->interim);
	kv_close(&p->kv);
	if (p->part == LOCATIONS_SUCCESSOR)
		kv_copy_discard(p->dir);
	(void)pthread_mutex_destroy(&p->lock);
	free(p->dir);
	free(p);
}

bool locations_has_user_jobs(const struct locations *p)
{
	return atomic_load(&p->has_user_jobs);
}

bool locations_has_copy(const struct locations *p)
{
	return atomic_load(&p->is_ready);
}

bool locations_is_ready(const struct locations *p)
{
	return atomic_load(&p->uses_interim) || locations_has_copy(p);
}

bool locations_is_being_repaired(const struct locations *p)
{
	const uint64_t until_ms = atomic_load(&p->repair_until_ms);

	return until_ms != 0 && !atomic_load(&p->uses_interim) && clock_mono_ms() < until_ms;
}

bool locations_has_awaited(const struct locations *p)
{
	return atomic_load(&p->has_awaited) || interim_has_awaited(p->interim);
}

bool locations_is_complete(const struct locations *p)
{
	return (atomic_load(&p->uses_interim) || atomic_load(&p->is_followed)) && !locations_has_awaited(p);
}

/* Whether NAME is at or below a "#calendars" that a backend of an earlier version has received as mail. It is known by
 * the right to read free and busy times, which Cyrus gives to anyone, in an ACL as Cyrus spells it: SETACL here never
 * stores the rights c and d. */
static bool is_unconverted_calendar(struct locations *p, struct bytes name)
{
	struct bytes value, location, acl;
	uint64_t generation;
	bool is_active, is;
	struct kv_txn *t;

	while (names_type_at_cyrus(names_above(name)) != MAILBOX_MAIL)
		name = names_above(name);
	if ((t = locations_read_interim_at(p, name)) == NULL)
		t = kv_read(p->kv, NULL);
	is = t != NULL && kv_get(t, T_MAILBOX, name, &value) == KV_OK &&
	     locations_decode(value, &generation, &is_active, &location, &acl) && mailbox_is_mail(acl) &&
	     bytes_search(acl, BYTES_LIT("\tanyone\t9\t")) < acl.n &&
	     bytes_search(acl, BYTES_LIT("\tlrswipkxtecda")) < acl.n;
	kv_end(&t);
	return is;
}

/* Cyrus registers its scripts and calendars without their type, so there the name decides. */
static enum mailbox_type foreign_type(struct locations *p, struct bytes name, struct bytes location)
{
	const enum mailbox_type type = names_type_at_cyrus(name);
	bool is_ours;

	if (type == MAILBOX_MAIL)
		return type;
	is_ours = locations_is_roost_server(p, location_of(location).server);
	return !is_ours || (type == MAILBOX_CALENDAR && is_unconverted_calendar(p, name)) ? type : MAILBOX_MAIL;
}

static struct bytes copy_typed_acl(struct arena *a, enum mailbox_type type, struct bytes acl)
{
	struct buffer typed = { 0 };

	if (type == MAILBOX_MAIL)
		return arena_copy(a, acl);
	acl_write_typed(&typed, type, acl);
	return arena_adopt(a, &typed);
}

enum locations_result locations_find(struct locations *p, struct bytes name, struct arena *a, struct place *place_r)
{
	struct bytes value, location, acl;
	struct fault why;
	uint64_t generation;
	const bool had_awaited = locations_has_awaited(p); /* a report may end while the record is read */
	struct kv_txn *t = locations_read_interim_at(p, name);
	const bool is_current = t != NULL || locations_is_followed(p);
	enum kv_result result;
	bool is_certain;

	if (t == NULL)
		t = kv_read(p->kv, &why);
	result = t == NULL ? KV_FAILED : kv_get(t, T_MAILBOX, name, &value);
	if (t == NULL)
		log_event(LOG_ERROR, "frontend.list.unreadable", LOG_FAULT(&why));
	if (result == KV_OK && !locations_decode(value, &generation, &place_r->is_active, &location, &acl))
		result = KV_FAILED;
	if (result == KV_OK) {
		struct bytes server = location_of(location).server;

		locations_copy_text(place_r->server, sizeof(place_r->server), server);
		place_r->acl = copy_typed_acl(a, foreign_type(p, name, location), acl);
		place_r->location = arena_copy(a, location);
	}
	kv_end(&t);
	is_certain = is_current && !had_awaited && !locations_has_awaited(p);
	if (result == KV_NOT_FOUND)
		return is_certain ? LOCATIONS_NONE : LOCATIONS_UNKNOWN;
	/* A server reserves each name before it activates it, so an uncertain list may lack the second step. */
	if (result == KV_OK && !place_r->is_active && !is_certain)
		return LOCATIONS_UNKNOWN;
	return result == KV_OK ? LOCATIONS_FOUND : LOCATIONS_FAILED;
}

bool locations_visit(struct locations *p, struct bytes name, struct bytes value, locations_each_fn *fn, void *arg)
{
	struct bytes location, acl;
	uint64_t generation;
	bool active;

	if (!locations_decode(value, &generation, &active, &location, &acl) || !active)
		return true;
	return foreign_type(p, name, location) != MAILBOX_MAIL || fn(arg, name, location, acl);
}

bool locations_walk(struct locations *p, struct kv_txn *t, struct bytes prefix, struct bytes from, struct bytes to,
                    locations_each_fn *fn, void *arg)
{
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, T_MAILBOX, from, &key, &value);
	bool has = c != NULL, wants_more = true;

	while (has && wants_more && bytes_starts(key, prefix) && (to.n == 0 || bytes_compare(key, to) < 0)) {
		wants_more = locations_visit(p, key, value, fn, arg);
		has = wants_more && kv_next(c, &key, &value);
	}
	kv_cursor_end(&c);
	return wants_more;
}

void locations_each_from(struct locations *p, struct bytes prefix, struct bytes from, locations_each_fn *fn, void *arg)
{
	struct kv_txn *t = kv_read(p->kv, NULL);

	if (t != NULL)
		(void)locations_walk(p, t, prefix, bytes_compare(from, prefix) > 0 ? from : prefix, BYTES_NONE, fn,
		                     arg);
	kv_end(&t);
}

bool locations_is_roost_server(struct locations *p, struct bytes server)
{
	const struct known_server *s;
	bool is_ours;

	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, server, false);
	is_ours = s != NULL && !locations_is_foreign(s);
	(void)pthread_mutex_unlock(&p->lock);
	return is_ours;
}

/* Whether S has members, and none of them serves anywhere that the directory knows of: they are another mail server's,
 * and who of them serves is found under the server's name. Under the lock. */
bool locations_is_foreign(const struct known_server *s)
{
	bool has_members = false;

	MAP_EACH (entry, &s->members) {
		has_members = true;
		if (!services_empty(&((const struct where *)entry.value)->at))
			return false;
	}
	return has_members;
}

bool locations_master(struct locations *p, const char *server, enum service service,
                      char address_r[LOCATIONS_ADDRESS_MAX], uint64_t *epoch_r)
{
	struct known_server *s;
	struct where *w = NULL;
	bool is_host;

	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, bytes_of(server), false);
	*epoch_r = s == NULL ? 0 : s->epoch;
	is_host = s == NULL || locations_is_foreign(s);
	if (!is_host && s->master[0] != '\0')
		w = map_get(&s->members, bytes_of(s->master));
	if (w != NULL)
		locations_copy_text(address_r, LOCATIONS_ADDRESS_MAX, bytes_of(w->at.at[service]));
	(void)pthread_mutex_unlock(&p->lock);
	if (is_host) {
		/* As with Cyrus. */
		(void)snprintf(address_r, LOCATIONS_ADDRESS_MAX, "%.80s:%u", server, service_port(service));
		return true;
	}
	return w != NULL && address_r[0] != '\0';
}

bool locations_is_gone(struct locations *p, const char *server, enum service service, const char *address)
{
	char master[LOCATIONS_ADDRESS_MAX];
	const struct known_server *s;
	uint64_t epoch;
	bool is_silent;

	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, bytes_of(server), false);
	is_silent = s != NULL && s->is_silent;
	(void)pthread_mutex_unlock(&p->lock);
	return locations_master(p, server, service, master, &epoch) && (is_silent || strcmp(master, address) != 0);
}

bool locations_is_replica(struct locations *p, const char *server, enum service service, const char *address)
{
	const struct known_server *s;
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;
	bool is_replica = false;

	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, bytes_of(server), false);
	while (s != NULL && !is_replica && map_next(&s->members, &it, &name, &value)) {
		const struct where *w = value;

		is_replica = w->is_up && !bytes_equal_str(name, s->master) && strcmp(w->at.at[service], address) == 0;
	}
	(void)pthread_mutex_unlock(&p->lock);
	return is_replica;
}

/* The present master of S, if the directory has lost it; else NULL. A silent one counts as lost until it answers, also
 * while the directory is down, because it can resume its term then. Under the lock. */
static const struct where *lost_master(struct locations *p, const struct known_server *s)
{
	const struct where *w = s == NULL ? NULL : map_get(&s->members, bytes_of(s->master));

	if (w == NULL || w->is_up || w->at.at[SERVICE_IMAP][0] == '\0')
		return NULL;
	return atomic_load(&p->is_connected) || s->is_silent ? w : NULL;
}

bool locations_lost_master(struct locations *p, const char *server, char address_r[LOCATIONS_ADDRESS_MAX])
{
	const struct where *w;

	(void)pthread_mutex_lock(&p->lock);
	w = lost_master(p, locations_server_of(p, bytes_of(server), false));
	if (w != NULL)
		locations_copy_text(address_r, LOCATIONS_ADDRESS_MAX, bytes_of(w->at.at[SERVICE_IMAP]));
	(void)pthread_mutex_unlock(&p->lock);
	return w != NULL;
}

bool locations_set_silent(struct locations *p, const char *server, const char *address, bool is_silent)
{
	struct known_server *s;
	const struct where *w;
	bool is_new;

	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, bytes_of(server), false);
	w = lost_master(p, s);
	is_new = w != NULL && strcmp(w->at.at[SERVICE_IMAP], address) == 0 && s->is_silent != is_silent;
	if (is_new)
		s->is_silent = is_silent;
	(void)pthread_mutex_unlock(&p->lock);
	return is_new;
}

bool locations_first_server(struct locations *p, char server_r[LOCATIONS_SERVER_MAX])
{
	return locations_next_server(p, "", server_r);
}

bool locations_next_server(struct locations *p, const char *after, char server_r[LOCATIONS_SERVER_MAX])
{
	char behind[LOCATIONS_SERVER_MAX];
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;
	bool found = false;

	(void)snprintf(behind, sizeof(behind), "%s", after);
	(void)pthread_mutex_lock(&p->lock);
	while (map_next(&p->servers, &it, &name, &value)) {
		if (bytes_compare(name, bytes_of(behind)) <= 0 ||
		    (found && bytes_compare(name, bytes_of(server_r)) >= 0))
			continue;
		found = true;
		locations_copy_text(server_r, LOCATIONS_SERVER_MAX, name);
	}
	(void)pthread_mutex_unlock(&p->lock);
	return found;
}

/* The directory's last report means little while it is unreachable. Under the lock. */
static bool is_known_to_be_down(const struct locations *p, const struct known_server *s)
{
	return atomic_load(&p->is_connected) && s != NULL && s->down_ms > 0 &&
	       clock_mono_ms() >= s->down_ms + LOCATIONS_DOWN_MS;
}

bool locations_is_down(struct locations *p, const char *server)
{
	bool is;

	(void)pthread_mutex_lock(&p->lock);
	is = is_known_to_be_down(p, locations_server_of(p, bytes_of(server), false));
	(void)pthread_mutex_unlock(&p->lock);
	return is;
}

void locations_list_down(struct locations *p, struct buffer *to)
{
	(void)pthread_mutex_lock(&p->lock);
	MAP_EACH (entry, &p->servers) {
		if (is_known_to_be_down(p, entry.value))
			buffer_addf(to, "%.*s ", BYTES_FMT(entry.key));
	}
	(void)pthread_mutex_unlock(&p->lock);
}

bool locations_is_worth_trying(struct locations *p, const char *server)
{
	struct known_server *s;
	uint64_t now = clock_mono_ms();
	bool is = true;

	if (!locations_is_down(p, server))
		return true;
	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, bytes_of(server), false);
	if (s != NULL) {
		is = now >= s->tried_ms + TRY_DOWN_MS;
		s->tried_ms = is ? now : s->tried_ms;
	}
	(void)pthread_mutex_unlock(&p->lock);
	return is;
}

bool locations_is_settling(struct locations *p, struct bytes name)
{
	(void)pthread_mutex_lock(&p->lock);
	while (name.n > 0 && map_get(&p->settling, name) == NULL)
		name = names_above(name);
	(void)pthread_mutex_unlock(&p->lock);
	return name.n > 0;
}

void locations_note(struct locations *p, struct bytes key, struct bytes value)
{
	if (locations_writing(p) == NULL)
		return;
	if (value.n > 0)
		(void)kv_put(p->txn, T_META, key, value);
	else
		(void)kv_del(p->txn, T_META, key);
}

void locations_notes(struct locations *p, struct bytes prefix, locations_note_fn *fn, void *arg)
{
	struct bytes key, value;
	struct kv_txn *t = kv_read(p->kv, NULL);
	struct kv_cursor *c = t == NULL ? NULL : kv_seek(t, T_META, prefix, &key, &value);

	if (c != NULL) {
		do {
			if (!bytes_starts(key, prefix))
				break;
			fn(arg, key, value);
		} while (kv_next(c, &key, &value));
	}
	kv_cursor_end(&c);
	kv_end(&t);
}

size_t locations_count(struct locations *p)
{
	struct kv_txn *t = kv_read(p->kv, NULL);
	size_t n = t == NULL ? 0 : kv_count(t, T_MAILBOX);

	kv_end(&t);
	return n;
}

void locations_status_json(struct locations *p, struct buffer *to)
{
	json_key_u64(to, "mailboxes", locations_count(p));
	json_key_bool(to, "directory", atomic_load(&p->is_connected));
	json_key_bool(to, "loading", interim_is_active(p->interim));
	json_key(to, "awaited");
	buffer_add_u8(to, '[');
	(void)pthread_mutex_lock(&p->lock);
	MAP_EACH (entry, &p->awaited) {
		json_sep(to);
		json_add_text(to, entry.key);
	}
	(void)pthread_mutex_unlock(&p->lock);
	buffer_add_u8(to, ']');
	json_key(to, "down");
	buffer_add_u8(to, '[');
	(void)pthread_mutex_lock(&p->lock);
	MAP_EACH (entry, &p->servers) {
		if (((const struct known_server *)entry.value)->down_ms == 0)
			continue;
		json_sep(to);
		json_add_text(to, entry.key);
	}
	buffer_add_u8(to, ']');
	json_key(to, "masters");
	buffer_add_u8(to, '{');
	MAP_EACH (entry, &p->servers) {
		struct known_server *s = entry.value;

		json_sep(to);
		json_add_text(to, entry.key);
		buffer_add_u8(to, ':');
		json_add_text(to, bytes_of(s->master));
	}
	(void)pthread_mutex_unlock(&p->lock);
	buffer_add_u8(to, '}');
}
