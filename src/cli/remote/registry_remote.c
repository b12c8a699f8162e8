/* registry_remote.c - runs transactions of registry_txn.h against the directory's registry, through a link. */
#include "registry_remote.h"

#include <poll.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "confirmation.h"
#include "directory_link.h"
#include "login_secret.h"
#include "map.h"
#include "names.h"
#include "registry_link.h"
#include "registry_source.h"
#include "released_texts.h"

#define ANSWER_MS 30000
#define PATIENCE_MS 7000 /* daemons find a restarted directory within 5 s */
#define BRIEF_PATIENCE_MS 2000
#define PAUSE_MS 20
#define MAX_ATTEMPTS 200
#define CONNECTION_LOST "the mupdate server: connection lost"

struct registry_remote {
	const struct config *config;
	struct directory_link *link;
	unsigned connection; /* of LINK, when this handle last connected */
	bool needs_accounts, has_written;
	bool lacks_select; /* the mupdate server is of a release without XREGSELECT */
	struct map cache;  /* lines by key, in ARENA; emptied after each commit */
	struct arena arena;

	/* The result of the last command. */
	enum directory_outcome outcome;
	bool has_record;
	struct buffer text;
};

static void on_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	((struct registry_remote *)arg)->has_record = is_active;
}

static bool send_to_registry(struct registry_remote *r, struct directory_command command, struct fault *why)
{
	struct directory_call call = { .commands = &command,
		                       .count = 1,
		                       .timeout_ms = ANSWER_MS,
		                       .record = on_record,
		                       .arg = r,
		                       .text = &r->text };

	r->has_record = false;
	r->outcome = directory_link_call(r->link, &call);
	if (r->outcome == DIRECTORY_LATE)
		return fault_set(why, FAULT_TRANSIENT, "cannot query the mupdate server: no answer");
	if (r->outcome == DIRECTORY_LOST)
		return fault_set(why, FAULT_TRANSIENT, CONNECTION_LOST);
	return r->outcome == DIRECTORY_OK ||
	       fault_set(why, FAULT_TRANSIENT, "the mupdate server: %.*s", BYTES_FMT(buffer_bytes(&r->text)));
}

static bool check_accounts_kept(struct registry_remote *r, bool *is_old_r, struct fault *why)
{
	const uint64_t start = clock_mono_ms();

	while (directory_link_level(r->link) >= REGISTRY_LEVEL) {
		const uint64_t waited = clock_mono_ms() - start;
		struct bytes answer;

		if (!send_to_registry(r, (struct directory_command){ .word = "XREGOPEN" }, why))
			return false;
		answer = buffer_bytes(&r->text);
		if (bytes_equal_str(answer, "yes"))
			return true;
		if (bytes_equal_str(answer, "unknown") && waited > PATIENCE_MS)
			return fault_set(
				why, FAULT_TRANSIENT,
				"no backend or frontend has connected to the mupdate server since it started, so its "
				"accounts may be outdated; see `roost status`");
		if (bytes_equal_str(answer, "no") ||
		    (released_text_is(answer, RELEASED_ACCOUNTS_NOT_YET) && waited > BRIEF_PATIENCE_MS))
			break;
		(void)poll(NULL, 0, PAUSE_MS);
	}
	if (is_old_r != NULL)
		*is_old_r = true;
	return fault_set(why, FAULT_OPERATOR,
	                 "the cluster keeps no accounts yet: the mupdate server and all backends and frontends must be "
	                 "upgraded first, or be started after a restore; see `roost status`");
}

static bool connect_registry(struct registry_remote *r, bool *is_old_r, struct fault *why)
{
	if (!directory_link_connect(r->link, r->config, why))
		return false;
	r->connection = directory_link_connection(r->link);
	return !r->needs_accounts || check_accounts_kept(r, is_old_r, why);
}

/* The answer is in R's TEXT. A connection that was lost between two commands is replaced. After a loss during a command
 * all later ones fail, so that nothing builds on an unknown outcome. */
static bool call(struct registry_remote *r, const char *command, const struct bytes *args, size_t count,
                 struct fault *why)
{
	if (r->outcome == DIRECTORY_LOST || r->outcome == DIRECTORY_LATE)
		return fault_set(why, FAULT_TRANSIENT, CONNECTION_LOST);
	if (r->connection != directory_link_connection(r->link)) {
		if (!directory_is_listening(r->config, NULL))
			return fault_set(why, FAULT_TRANSIENT, CONNECTION_LOST);
		if (!connect_registry(r, NULL, why)) {
			r->outcome = DIRECTORY_LOST;
			return false;
		}
	}
	return send_to_registry(r, (struct directory_command){ command, args, count }, why);
}

static struct registry_remote *open_registry(struct directory_link *link, const struct config *config,
                                             bool needs_accounts, bool *is_old_r, struct fault *why)
{
	struct registry_remote *r = must_alloc(sizeof(*r));

	*r = (struct registry_remote){ .config = config, .link = link, .needs_accounts = needs_accounts };
	if (is_old_r != NULL)
		*is_old_r = false;
	if (!connect_registry(r, is_old_r, why))
		registry_remote_close(&r);
	return r;
}

/* For work that does not depend on the accounts. */
static struct registry_remote *connect_remote(const struct config *config, struct fault *why)
{
	return open_registry(directory_link_shared(), config, false, NULL, why);
}

struct registry_remote *registry_remote_open(const struct config *config, bool *is_old_r, struct fault *why)
{
	return open_registry(directory_link_shared(), config, true, is_old_r, why);
}

static void close_registry_of_arena(void *arg)
{
	struct registry_remote *r = arg;

	registry_remote_close(&r);
}

struct registry_remote *registry_remote_open_in(struct arena *a, const struct config *config, bool *is_old_r,
                                                struct fault *why)
{
	struct registry_remote *r = registry_remote_open(config, is_old_r, why);

	arena_on_free(a, close_registry_of_arena, r);
	return r;
}

struct registry_remote *registry_remote_open_separate(const struct config *config, struct fault *why)
{
	return open_registry(directory_link_new(NULL), config, true, NULL, why);
}

static void empty_cache(struct registry_remote *r)
{
	map_fini(&r->cache);
	arena_fini(&r->arena);
}

enum daemons_answer registry_remote_ask_daemons(struct registry_remote *r, uint64_t wait_ms, uint64_t *position_r,
                                                struct buffer *lines, struct fault *why)
{
	struct buffer time = { 0 };
	bool is_listed;

	buffer_add_u64(&time, wait_ms);
	is_listed = call(r, "XREGWAIT", (struct bytes[]){ buffer_bytes(&time) }, 1, why);
	buffer_fini(&time);
	r->has_written = false;
	if (is_listed) {
		const struct bytes text = buffer_bytes(&r->text), first = bytes_sub(text, 0, bytes_find(text, '\n'));

		if (!bytes_to_u64(first, UINT64_MAX, position_r))
			*position_r = 0;
		buffer_add(lines, bytes_from(text, first.n + 1));
		return DAEMONS_LISTED;
	}
	if (r->outcome != DIRECTORY_UNKNOWN_COMMAND || !call(r, "XREGWAIT", NULL, 0, why))
		return DAEMONS_NOT_ASKED;
	return bytes_equal_str(buffer_bytes(&r->text), "done") ? DAEMONS_CONFIRMED : DAEMONS_LATE;
}

void registry_remote_abandon(struct registry_remote **r)
{
	if (*r != NULL)
		(*r)->has_written = false;
	registry_remote_close(r);
}

void registry_remote_close(struct registry_remote **rp)
{
	struct registry_remote *r = *rp;

	if (r == NULL)
		return;
	*rp = NULL;
	if (r->has_written)
		confirmation_await(r, r->config);
	if (r->link != directory_link_shared())
		directory_link_free(&r->link);
	empty_cache(r);
	buffer_fini(&r->text);
	free(r);
}

/* Reading. */

/* Cache the records of KEYS, which has one a line. */
static bool fetch(struct registry_remote *r, struct bytes keys, struct fault *why)
{
	while (keys.n > 0) {
		const size_t size = REGISTRY_PAGE_BYTES + bytes_find(bytes_from(keys, REGISTRY_PAGE_BYTES), '\n');
		const struct bytes part = bytes_sub(keys, 0, size);
		const size_t before = keys.n;
		struct registry_line line;

		if (!call(r, "XREGGET", &part, 1, why))
			return false;
		for (struct bytes rest = arena_copy(&r->arena, buffer_bytes(&r->text));
		     registry_batch_next(&rest, &line);) {
			struct registry_line *copy = arena_alloc(&r->arena, sizeof(*copy));

			*copy = line;
			(void)map_put(&r->cache, line.key, copy);
			keys = bytes_from(keys, line.key.n + 1);
		}
		if (keys.n == before)
			return fault_set(why, FAULT_OPERATOR,
			                 "the mupdate server has not sent the records that were asked for");
	}
	return true;
}

static bool remote_get(void *arg, struct bytes key, struct registry_line *line_r, struct fault *why)
{
	struct registry_remote *r = arg;
	const struct registry_line *line;

	if (map_get(&r->cache, key) == NULL && !fetch(r, key, why))
		return false;
	line = map_get(&r->cache, key);
	*line_r = line != NULL ? *line : (struct registry_line){ .key = key };
	return true;
}

/* The last of ARGS is a position. An answer is the next position if more may follow, a line feed, and the records. */
static bool read_pages(struct registry_remote *r, const char *command, struct bytes *args, size_t count,
                       struct index_lookup *l, struct fault *why)
{
	struct buffer page = { 0 };
	bool ok, continues = true;

	while ((ok = call(r, command, args, count, why))) {
		struct registry_line line;
		struct bytes rest;

		l->is_answered = true;
		buffer_clear(&page);
		buffer_add(&page, buffer_bytes(&r->text));
		rest = buffer_bytes(&page);
		args[count - 1] = bytes_cut(&rest, '\n');
		while (continues && registry_batch_next(&rest, &line))
			continues = l->fn(l->arg, &line);
		if (!continues || args[count - 1].n == 0)
			break;
	}
	buffer_fini(&page);
	return ok;
}

static bool remote_scan(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg,
                        struct fault *why)
{
	struct bytes args[] = { prefix, after };

	return read_pages(arg, "XREGLIST", args, 2, &(struct index_lookup){ .fn = fn, .arg = fn_arg }, why);
}

static bool remote_select(void *arg, const struct registry_selection *q, registry_line_fn *fn, void *fn_arg,
                          struct fault *why)
{
	struct registry_remote *r = arg;
	struct index_lookup l = { .fn = fn, .arg = fn_arg };

	if (!r->lacks_select) {
		if (read_pages(r, "XREGSELECT", (struct bytes[]){ q->prefix, q->tag, q->after }, 3, &l, why))
			return true;
		r->lacks_select = !l.is_answered && r->outcome == DIRECTORY_UNKNOWN_COMMAND;
	}
	return r->lacks_select && remote_scan(r, q->prefix, q->after, fn, fn_arg, why);
}

/* A position is valid only at the mupdate server that has sent it. */
static bool remote_look_up(void *arg, struct index_lookup *l, struct fault *why)
{
	struct registry_remote *r = arg;
	const unsigned connection = directory_link_connection(r->link);

	if (l->query == NULL || connection != r->connection)
		return true;
	if (read_pages(r, "XREGFIND", (struct bytes[]){ l->query->label, l->query->text, BYTES_NONE }, 3, l, why))
		return r->connection == connection || fault_set(why, FAULT_TRANSIENT, CONNECTION_LOST);
	return !l->is_answered && (r->outcome == DIRECTORY_UNKNOWN_COMMAND || r->outcome == DIRECTORY_REFUSED);
}

static const struct registry_source remote_source = {
	.get = remote_get, .scan = remote_scan, .select = remote_select, .look_up = remote_look_up
};

/* A source that knows only the cache, and notes the other keys. */
struct rehearsal {
	struct registry_remote *remote;
	struct buffer missing;
};

static bool rehearse_get(void *arg, struct bytes key, struct registry_line *line_r, struct fault *why)
{
	struct rehearsal *h = arg;
	const struct registry_line *line = map_get(&h->remote->cache, key);

	*line_r = line != NULL ? *line : (struct registry_line){ .key = key };
	if (line == NULL) {
		buffer_add(&h->missing, key);
		buffer_add_u8(&h->missing, '\n');
	}
	return true;
}

static bool rehearse_scan(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg,
                          struct fault *why)
{
	return true;
}

static const struct registry_source rehearsal_source = { .get = rehearse_get, .scan = rehearse_scan };

/* Updating. */

static bool decide(const struct config *config, const struct registry_source *source, void *source_arg,
                   registry_update_fn *fn, void *arg, struct buffer *request, struct fault *why)
{
	struct registry_txn *t = registry_txn_new(source, source_arg);
	bool ok;

	registry_txn_set_cipher(t, login_secret_cipher(config));
	ok = registry_txn_decide(t, fn, arg, request, why);
	registry_end(&t);
	return ok;
}

/* Sets *RESULTS_R, which is valid until the next call. */
static bool put(struct registry_remote *r, const struct bytes *requests, size_t count, struct bytes *results_r,
                struct fault *why)
{
	r->has_written = true;
	if (!call(r, "XREGPUT", requests, count, why))
		return fault_context(why, "it is not known whether the change was made");
	*results_r = buffer_bytes(&r->text);
	return true;
}

bool registry_remote_run(struct registry_remote *r, registry_update_fn *fn, void *arg, struct fault *why)
{
	struct fault failure = { .kind = FAULT_TAKEN };
	bool ok = false;

	for (int i = 0; i < MAX_ATTEMPTS && !ok && failure.kind == FAULT_TAKEN; i++) {
		struct buffer request = { 0 };
		struct bytes text, results;

		failure.kind = FAULT_NONE;
		ok = decide(r->config, &remote_source, r, fn, arg, &request, &failure);
		text = buffer_bytes(&request);
		ok = ok && (text.n == 0 ||
		            (put(r, &text, 1, &results, &failure) && registry_result_next(&results, &failure)));
		buffer_fini(&request);
		empty_cache(r);
	}
	if (!ok && failure.kind == FAULT_TAKEN)
		failure.kind = FAULT_TRANSIENT;
	if (!ok && why != NULL)
		*why = failure;
	return ok;
}

bool registry_remote_once(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why)
{
	bool is_old;

	return registry_remote_if_kept(config, fn, arg, &is_old, why) && !is_old;
}

bool registry_remote_if_kept(const struct config *config, registry_update_fn *fn, void *arg, bool *is_old_r,
                             struct fault *why)
{
	bool is_old;
	struct registry_remote *r = registry_remote_open(config, &is_old, why);
	const bool ok = r != NULL ? registry_remote_run(r, fn, arg, why) : is_old;

	registry_remote_close(&r);
	if (is_old_r != NULL)
		*is_old_r = is_old;
	return ok;
}

/* Such a directory may refuse all updates, because it has no daemon's copy to compare with. */
static bool serves_daemons_without_registry(struct registry_remote *r)
{
	return call(r, "XREGOPEN", NULL, 0, NULL) && bytes_equal_str(buffer_bytes(&r->text), "no");
}

bool registry_remote_try(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why)
{
	struct registry_remote *r = connect_remote(config, why);
	bool ok;

	if (r == NULL)
		return false;
	ok = directory_link_level(r->link) < REGISTRY_LEVEL || registry_remote_run(r, fn, arg, why) ||
	     serves_daemons_without_registry(r);
	registry_remote_close(&r);
	return ok;
}

bool registry_remote_note(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why)
{
	struct registry_remote *r = directory_is_listening(config, why) ? connect_remote(config, why) : NULL;
	bool ok;

	if (r == NULL)
		return false;
	ok = directory_link_level(r->link) < REGISTRY_LEVEL || registry_remote_run(r, fn, arg, why);
	registry_remote_abandon(&r);
	return ok;
}

/* In an update stream, NOOP is answered when the server has everything that etcd had committed. */
struct registry_remote *registry_remote_open_current(const struct config *config)
{
	const struct directory_command noop = { .word = "NOOP" };
	struct directory_call barrier = {
		.commands = &noop, .count = 1, .timeout_ms = ANSWER_MS, .follows_changes = true
	};
	struct registry_remote *r = NULL;
	struct fault ignored;

	if (directory_is_listening(config, NULL))
		r = open_registry(directory_link_new(NULL), config, false, NULL, &ignored);
	if (r != NULL && (directory_link_level(r->link) < MUPDATE_LEVEL_RANGES ||
	                  directory_link_call(r->link, &barrier) != DIRECTORY_OK))
		registry_remote_close(&r);
	return r;
}

void registry_remote_wait_once(const struct config *config)
{
	struct fault why;
	struct registry_remote *r = connect_remote(config, &why);

	if (r == NULL)
		confirmation_is_unknown(&why);
	else if (directory_link_level(r->link) >= REGISTRY_LEVEL)
		confirmation_await(r, config);
	registry_remote_close(&r);
}

/* Cache what the updates read if nothing exists yet, and then what they read after finding that. */
static bool prefetch(struct registry_remote *r, registry_update_fn *fn, void *const *args, size_t count,
                     struct fault *why)
{
	bool ok = true;

	for (int pass = 0; pass < 2 && ok; pass++) {
		struct rehearsal h = { .remote = r };
		struct buffer request = { 0 };
		struct fault ignored;

		for (size_t i = 0; i < count; i++) {
			buffer_clear(&request);
			(void)decide(r->config, &rehearsal_source, &h, fn, args[i], &request, &ignored);
		}
		ok = fetch(r, buffer_bytes(&h.missing), why);
		buffer_fini(&request);
		buffer_fini(&h.missing);
	}
	return ok;
}

bool registry_remote_run_all(struct registry_remote *r, registry_update_fn *fn, void *const *args, size_t count,
                             struct fault *why)
{
	struct buffer requests[REGISTRY_REMOTE_MAX_UPDATES] = { 0 };
	struct bytes texts[REGISTRY_REMOTE_MAX_UPDATES], results = BYTES_NONE;
	bool is_done[REGISTRY_REMOTE_MAX_UPDATES];
	bool ok = prefetch(r, fn, args, count, why);
	size_t sent = 0;

	for (size_t i = 0; ok && i < count; i++) {
		ok = decide(r->config, &remote_source, r, fn, args[i], &requests[i], why);
		if (requests[i].n > 0)
			texts[sent++] = buffer_bytes(&requests[i]);
	}
	empty_cache(r);
	ok = ok && (sent == 0 || put(r, texts, sent, &results, why));
	for (size_t i = 0; i < count; i++) {
		is_done[i] = requests[i].n == 0 || registry_result_next(&results, NULL);
		buffer_fini(&requests[i]);
	}
	for (size_t i = 0; ok && i < count; i++)
		ok = is_done[i] || registry_remote_run(r, fn, args[i], why);
	return ok;
}

/* Accounts. */

static bool has_account(struct registry_remote *r, const struct config *config, struct bytes name)
{
	struct registry_txn *t = registry_txn_new(&remote_source, r);
	struct account account;
	const bool found = account_by_name(t, config, name, &account) || registry_has_failed(t, NULL);

	registry_end(&t);
	return found;
}

bool registry_remote_find_inbox(struct registry_remote *r, const struct config *config, struct bytes user,
                                bool *exists_r, struct fault *why)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer inbox = { 0 };
	struct bytes name;
	bool ok;

	names_inbox(&names, user, &inbox);
	name = buffer_bytes(&inbox);
	ok = call(r, "FIND", &name, 1, why);
	*exists_r = ok && r->has_record;
	buffer_fini(&inbox);
	return ok;
}

bool registry_remote_account(struct registry_txn *t, const struct config *config, const char *name,
                             struct account *account_r, struct fault *why)
{
	struct registry_remote *r = registry_txn_source(t);
	const uint64_t end = clock_mono_ms() + BRIEF_PATIENCE_MS;

	while (!has_account(r, config, bytes_of(name))) {
		bool has_inbox;

		if (!registry_remote_find_inbox(r, config, bytes_of(name), &has_inbox, why))
			return false;
		if (!has_inbox)
			break;
		if (clock_mono_ms() >= end)
			return fault_set(why, FAULT_TRANSIENT, "%s has an INBOX, but no account yet; try again later",
			                 name);
		(void)poll(NULL, 0, PAUSE_MS);
		map_fini(&r->cache);
	}
	return account_by_name(t, config, bytes_of(name), account_r) ||
	       fault_set(why, FAULT_CLIENT, "there is no user %s", name);
}
