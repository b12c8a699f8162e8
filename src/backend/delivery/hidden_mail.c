/* hidden_mail.c - the job that searches the folders of unswitched users for delivered mail.
 *
 * A delivery records nothing for it, so any master finds the same users. The registry has an index of unswitched
 * users, and a site without any reads no mailbox. */
#include "hidden_mail.h"

#include <pthread.h>

#include "arena_grow.h"
#include "clock.h"
#include "import.h"
#include "import_record.h"
#include "json.h"
#include "registry.h"

#define MAX_LISTED_HIDDEN 100
#define HIDDEN_SEARCH_DELAY_MS 3000
/* The interval grows with the number of unswitched users, so that the search stays a small load. */
#define HIDDEN_SEARCH_INTERVAL_MS 5000
#define HIDDEN_SEARCH_MS_PER_USER 10
/* A delivered message is stored within this time of its date of arrival. An imported one has the source's date, and
 * IMPORT_RECENT_ENTRY if that is recent. */
#define MAX_DELIVERY_S 10

struct unswitched_user {
	const char *name;
	int64_t since_s;
	bool has_left_mail;
};

struct unswitched_users {
	const struct backend *backend;
	struct arena arena;
	struct unswitched_user *at;
	size_t count, capacity;
};

struct hidden_list {
	uint64_t term;
	size_t count;
	struct buffer names; /* the first ones, as JSON strings that are separated by commas */
	struct buffer lines; /* all names */
};

static pthread_mutex_t hidden_list_lock = PTHREAD_MUTEX_INITIALIZER;
static struct hidden_list hidden_list;
static atomic_size_t unswitched_count;

static bool add_unswitched_user(void *arg, struct bytes id, const json_t *record)
{
	struct unswitched_users *users = arg;
	struct account a;

	account_from_record("", record, &a);
	if (a.state != ACCOUNT_ACTIVE || import_record_source_since(&a) == 0)
		return true;
	if (!bytes_equal_nocase_str(bytes_of(users->backend->server), a.server))
		return true;
	users->at = arena_grow(&users->arena, users->at, users->count, &users->capacity, sizeof(*users->at));
	users->at[users->count++] = (struct unswitched_user){ .name = arena_str(&users->arena, bytes_of(a.name)),
		                                              .since_s = import_record_source_since(&a),
		                                              .has_left_mail = import_record_has_left_mail(&a) };
	return true;
}

static bool is_delivery_since(struct store_view *v, mailbox_id_t id, const struct message *m, int64_t since_s)
{
	if (m->internaldate < since_s || m->savedate - m->internaldate > MAX_DELIVERY_S)
		return false;
	return store_view_value(v, id, m->uid, BYTES_LIT(""), BYTES_LIT(IMPORT_RECENT_ENTRY)).n == 0;
}

static bool has_delivery_since(struct store_view *v, mailbox_id_t id, int64_t since_s)
{
	const struct bytes imported = store_view_value(v, id, 0, BYTES_LIT(IMPORT_USER), BYTES_LIT(IMPORT_LAST_UID));
	struct view_messages it;
	struct mailbox box;
	struct message m;
	uint64_t last_uid;
	bool has = false;

	if (store_view_mailbox_by_id(v, id, &box, NULL) != STORE_OK || !mailbox_is_mail(box.acl))
		return false;
	if (!bytes_to_u64(imported, IMPORT_UID_MAX, &last_uid))
		last_uid = 0;
	store_view_messages(v, id, (uint32_t)last_uid + 1, &it);
	while (!has && view_messages_next(&it, &m))
		has = is_delivery_since(v, id, &m, since_s);
	view_messages_end(&it);
	return has;
}

/* A script may have filed the mail into any folder. */
static bool has_hidden_mail(struct store_view *v, const struct config *config, const struct unswitched_user *u)
{
	const struct names names = names_of(config, bytes_of(u->name), false);
	struct buffer prefix = { 0 };
	struct view_names it;
	struct mailbox inbox;
	struct bytes name;
	mailbox_id_t id;
	bool has = u->has_left_mail;

	names_inbox(&names, bytes_of(u->name), &prefix);
	if (!has && store_view_mailbox(v, buffer_bytes(&prefix), &inbox, NULL) == STORE_OK)
		has = has_delivery_since(v, inbox.id, u->since_s);
	buffer_add_u8(&prefix, '.');
	store_view_names(v, buffer_bytes(&prefix), &it);
	while (!has && view_names_next(&it, &name, &id))
		has = has_delivery_since(v, id, u->since_s);
	view_names_end(&it);
	buffer_fini(&prefix);
	return has;
}

static void add_hidden_name(struct hidden_list *list, const char *name)
{
	buffer_addf(&list->lines, "%s\n", name);
	if (list->count++ >= MAX_LISTED_HIDDEN)
		return;
	json_sep(&list->names);
	json_add_text(&list->names, bytes_of(name));
}

static void free_hidden_list(struct hidden_list *list)
{
	buffer_fini(&list->names);
	buffer_fini(&list->lines);
}

static bool examine_unswitched_users(struct task *t, const struct unswitched_users *users, struct hidden_list *found)
{
	for (const struct unswitched_user *u = users->at; u < users->at + users->count; u++) {
		struct store_view *v = task_may_continue(t) ? backend_view(t->backend, NULL) : NULL;

		if (v == NULL)
			return false;
		if (has_hidden_mail(v, t->backend->cfg, u))
			add_hidden_name(found, u->name);
		store_view_close(&v);
	}
	return true;
}

static bool find_hidden_mail(struct task *t)
{
	struct unswitched_users users = { .backend = t->backend };
	struct hidden_list found = { .term = background_term() };
	struct registry_txn *txn = registry_read();
	bool ok;

	registry_list_tagged(txn, ACCOUNT_RECORDS, BYTES_LIT(IMPORT_SOURCE_TAG), BYTES_NONE, add_unswitched_user,
	                     &users);
	registry_end(&txn);
	unswitched_count = users.count;
	ok = users.count == 0 || examine_unswitched_users(t, &users, &found);
	arena_fini(&users.arena);
	if (!ok) {
		free_hidden_list(&found);
		return false;
	}
	(void)pthread_mutex_lock(&hidden_list_lock);
	free_hidden_list(&hidden_list);
	hidden_list = found;
	(void)pthread_mutex_unlock(&hidden_list_lock);
	return true;
}

/* An import changes accounts all the time, and must not cause one search of many users after another. */
static bool find_hidden_mail_if_due(struct task *t)
{
	static uint64_t due_ms, term;
	const uint64_t now_ms = clock_mono_ms();

	if (term == background_term() && now_ms < due_ms) {
		background_wake(&hidden_mail, due_ms - now_ms);
		return true;
	}
	term = background_term();
	if (!find_hidden_mail(t))
		return false;
	due_ms = clock_mono_ms() + unswitched_count * HIDDEN_SEARCH_MS_PER_USER;
	return true;
}

static uint64_t hidden_search_interval_ms(const struct backend *b)
{
	const size_t count = unswitched_count;

	return count > 0 ? HIDDEN_SEARCH_INTERVAL_MS + count * HIDDEN_SEARCH_MS_PER_USER : 0;
}

struct background_job hidden_mail = {
	.name = "hidden-mail",
	.run = find_hidden_mail_if_due,
	.on_new_term = true,
	.on_records = ACCOUNT_RECORDS,
	.delay_ms = HIDDEN_SEARCH_DELAY_MS,
	.interval_ms = hidden_search_interval_ms,
};

void hidden_mail_status_json(struct buffer *to)
{
	const uint64_t term = background_term();

	(void)pthread_mutex_lock(&hidden_list_lock);
	if (hidden_list.count > 0 && term != 0 && hidden_list.term == term) {
		json_key(to, "hidden_mail");
		buffer_addf(to, "{\"count\":%zu,\"names\":[%.*s]}", hidden_list.count,
		            BYTES_FMT(buffer_bytes(&hidden_list.names)));
	}
	(void)pthread_mutex_unlock(&hidden_list_lock);
}

bool hidden_mail_add_names(struct buffer *to)
{
	const uint64_t term = background_term();
	bool is_known;

	(void)pthread_mutex_lock(&hidden_list_lock);
	is_known = term != 0 && hidden_list.term == term;
	if (is_known)
		buffer_add(to, buffer_bytes(&hidden_list.lines));
	(void)pthread_mutex_unlock(&hidden_list_lock);
	return is_known;
}
