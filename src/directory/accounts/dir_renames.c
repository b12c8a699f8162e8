/* dir_renames.c - lets aliases follow a shared folder that its server renames (open_rename.h).
 *
 * A server may not write aliases, so it reports the rename before and after its commit. A command for a folder without
 * aliases is answered immediately. Otherwise the session waits for the updates of the registry. */
#include <stdlib.h>

#include "alias_edit.h"
#include "alloc.h"
#include "chars.h"
#include "dir_accounts_private.h"
#include "dir_members.h"
#include "location.h"
#include "open_rename.h"
#include "record_store.h"

#define RENAME_IS_OPEN "a rename of this folder has not finished, try again later"
#define ALIASES_PER_UPDATE 16 /* each takes several of REGISTRY_MAX_KEYS */

struct rename_command {
	struct arena arena;
	struct directory *dir;
	uint64_t session;
	struct bytes tag;
	struct folder_rename rename;
	registry_update_fn *decide;
	/* For XRENAMEDONE. */
	struct bytes changed_alias; /* the last one that an update has changed */
	struct bytes decided_alias; /* the same for the current update, unless that is the last */
};

static bool acts_for_server(const struct dir_session *s)
{
	if (s->server == NULL)
		return false;
	return s->member != NULL || !dir_members_has(s->dir->config, bytes_of(s->server));
}

/* Whether RENAME still protects its names. An operator can release those of a lost server by changing the aliases. */
static bool is_rename_needed(struct registry_txn *t, const struct folder_rename *rename)
{
	return folder_has_aliases(t, rename->from);
}

enum admission renames_admit(const struct dir_session *s, struct bytes name, const char **refusal_r)
{
	struct registry_txn *t = registry_read();
	struct folder_rename open;
	const bool is_protected = folder_rename_find(t, name, &open) && is_rename_needed(t, &open);

	registry_end(&t);
	if (!is_protected)
		return ADMISSION_GRANTED;
	/* A report would take [INUSE] for a conflict with another server. */
	*refusal_r = s->is_telling ? "[UNAVAILABLE] " RENAME_IS_OPEN : "[INUSE] " RENAME_IS_OPEN;
	return ADMISSION_REFUSED;
}

/* ---- updates ---- */

static void answer_rename_command(struct rename_command *c, const struct fault *why)
{
	struct dir_session *s = dir_session_find(c->dir, c->session);

	if (s == NULL)
		return;
	if (why == NULL)
		dir_answer(s, c->tag, "OK", "done");
	else if (why->kind == FAULT_CLIENT)
		dir_answer(s, c->tag, "NO", why->what);
	else
		dir_answer(s, c->tag, "NO", arena_printf(&c->arena, "[UNAVAILABLE] %s", why->what));
	s->is_awaiting_registry = false;
	s->writes--;
	dir_session_resume(s);
}

static void end_rename_update(void *arg, const struct fault *why)
{
	struct rename_command *c = arg;

	if (why == NULL && c->decided_alias.n > 0) {
		c->changed_alias = c->decided_alias;
		accounts_update(c->dir->accounts, c->decide, end_rename_update, c);
		return;
	}
	answer_rename_command(c, why);
	arena_fini(&c->arena);
	free(c);
}

static void begin_rename_update(struct dir_session *s, struct bytes tag, struct folder_rename rename,
                                registry_update_fn *decide)
{
	struct rename_command *c = must_alloc(sizeof(*c));

	*c = (struct rename_command){ .dir = s->dir, .session = s->id, .decide = decide };
	c->tag = arena_copy(&c->arena, tag);
	c->rename.from = arena_copy(&c->arena, rename.from);
	c->rename.to = arena_copy(&c->arena, rename.to);
	c->rename.server = chars_lower(&c->arena, bytes_of(s->server));
	c->rename.version = rename.version;
	s->is_awaiting_registry = true;
	s->writes++;
	accounts_update(s->dir->accounts, decide, end_rename_update, c);
}

/* ---- XRENAME from to ---- */

static bool is_at_sender(const struct dir_session *s, struct bytes name)
{
	struct kv_txn *t;
	struct record record;
	bool is_there = false;

	if (!acts_for_server(s) || name.n == 0 || name.n > RECORD_NAME_MAX)
		return false;
	t = kv_read(s->dir->kv, NULL);
	if (t != NULL && record_get(t, name, &record) == KV_OK && record.state != RECORD_NONE)
		is_there = location_same_server(location_of(record.location).server, bytes_of(s->server));
	kv_end(&t);
	return is_there;
}

struct arrival_search {
	struct registry_txn *t;
	struct bytes name;
	bool is_found;
};

static bool note_arrival(void *arg, const struct folder_rename *rename)
{
	struct arrival_search *search = arg;

	search->is_found = bytes_equal(rename->to, search->name) && is_rename_needed(search->t, rename);
	return !search->is_found;
}

/* Whether aliases may be about to follow their folder to NAME. */
static bool expects_aliases(struct registry_txn *t, struct bytes name)
{
	struct arrival_search search = { t, name, false };

	folder_renames_list(t, note_arrival, &search);
	return search.is_found;
}

static bool find_own_rename(struct registry_txn *t, const struct rename_command *c, struct folder_rename *open_r)
{
	return folder_rename_find(t, c->rename.from, open_r) && bytes_equal(open_r->server, c->rename.server);
}

/* The same rename may be open, because a frontend repeats it after a failover. */
static bool decide_rename_begin(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct rename_command *c = arg;
	struct folder_rename open;

	if (find_own_rename(t, c, &open) && !bytes_equal(open.to, c->rename.to))
		return fault_set(why, FAULT_CLIENT, "[INUSE] " RENAME_IS_OPEN);
	folder_rename_store(t, &c->rename);
	return true;
}

void dir_rename_begin(struct dir_session *s, const struct mupdate_line *line)
{
	const struct folder_rename rename = { .from = line->args[0], .to = line->args[1] };
	struct registry_txn *t = registry_read();
	const bool is_expecting = expects_aliases(t, rename.from);
	const bool has_aliases = folder_has_aliases(t, rename.from);
	const bool has_failed = registry_has_failed(t, NULL);

	registry_end(&t);
	if (has_failed)
		dir_answer(s, line->tag, "NO", "[UNAVAILABLE] the aliases cannot be read now");
	else if (is_expecting)
		dir_answer(s, line->tag, "NO", "[INUSE] " RENAME_IS_OPEN);
	else if (!has_aliases)
		dir_answer(s, line->tag, "OK", "the folder has no aliases");
	else if (!is_at_sender(s, rename.from) || !is_at_sender(s, rename.to))
		dir_answer(s, line->tag, "NO", "[UNAVAILABLE] the directory does not list both names at this server");
	else if (!folder_rename_suits_aliases(rename.from, rename.to))
		dir_answer(s, line->tag, "NO", FOLDER_RENAME_STRANDS "the folder's aliases cannot follow it there");
	else
		begin_rename_update(s, line->tag, rename, decide_rename_begin);
}

/* ---- XRENAMEDONE from to, and XRENAMECANCEL from version ---- */

struct alias_batch {
	struct registry_txn *t;
	struct bytes after;
	struct bytes names[ALIASES_PER_UPDATE];
	size_t count;
};

static bool add_to_alias_batch(void *arg, struct bytes name)
{
	struct alias_batch *batch = arg;

	if (bytes_compare(name, batch->after) > 0)
		batch->names[batch->count++] = bytes_of(registry_copy(batch->t, name));
	return batch->count < ALIASES_PER_UPDATE;
}

static bool decide_rename_done(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rename_command *c = arg;
	struct alias_batch batch = { .t = t, .after = c->changed_alias };
	struct folder_rename open;

	c->decided_alias = BYTES_NONE;
	if (!find_own_rename(t, c, &open) || !bytes_equal(open.to, c->rename.to))
		return true;
	aliases_of_target(t, TARGET_FOLDER, open.from, add_to_alias_batch, &batch);
	for (size_t i = 0; i < batch.count; i++)
		alias_replace_folder(t, batch.names[i], registry_copy(t, open.from), registry_copy(t, open.to));
	if (batch.count == ALIASES_PER_UPDATE)
		c->decided_alias = arena_copy(&c->arena, batch.names[batch.count - 1]);
	else
		folder_rename_remove(t, open.from);
	return true;
}

/* With another version, a further attempt has begun since the master looked at its mailboxes. */
static bool decide_rename_cancel(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct rename_command *c = arg;
	struct folder_rename open;

	if (find_own_rename(t, c, &open) && open.version == c->rename.version)
		folder_rename_remove(t, open.from);
	return true;
}

static void end_open_rename(struct dir_session *s, struct bytes tag, struct folder_rename rename,
                            registry_update_fn *decide)
{
	struct registry_txn *t = registry_read();
	struct folder_rename open;
	const bool is_open = folder_rename_find(t, rename.from, &open);

	registry_end(&t);
	if (!acts_for_server(s))
		dir_answer(s, tag, "NO", "not allowed");
	else if (!is_open)
		dir_answer(s, tag, "OK", "no such rename is open");
	else
		begin_rename_update(s, tag, rename, decide);
}

void dir_rename_done(struct dir_session *s, const struct mupdate_line *line)
{
	const struct folder_rename rename = { .from = line->args[0], .to = line->args[1] };

	end_open_rename(s, line->tag, rename, decide_rename_done);
}

void dir_rename_cancel(struct dir_session *s, const struct mupdate_line *line)
{
	struct folder_rename rename = { .from = line->args[0] };

	if (bytes_to_u64(line->args[1], UINT64_MAX, &rename.version))
		end_open_rename(s, line->tag, rename, decide_rename_cancel);
	else
		dir_answer(s, line->tag, "NO", "the version is not a number");
}
