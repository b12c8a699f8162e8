/* thread_map.c - a sorted array of UIDs and threads for each mailbox. */
#include "thread_map.h"

#include <stdlib.h>

#include "account.h"
#include "ledger_private.h"
#include "mail_call.h"
#include "registry.h"

struct thread_map {
	struct map mailboxes; /* id -> struct mailbox_threads */
	struct arena arena;
};

struct mailbox_threads {
	size_t count;
	struct message_thread {
		uint32_t uid;
		uint64_t thread;
	} at[];
};

struct thread_load {
	struct mail_call call;
	struct mail_task task;
	mailbox_id_t mailbox;
	bool has_own_tree;
	struct thread_map *map;
};

void thread_map_free(struct thread_map *map)
{
	if (map == NULL)
		return;
	map_fini(&map->mailboxes);
	arena_fini(&map->arena);
	free(map);
}

static int compare_message_uid(const void *uid, const void *element)
{
	const uint32_t x = *(const uint32_t *)uid, y = ((const struct message_thread *)element)->uid;

	return (x > y) - (x < y);
}

bool thread_map_find(const struct thread_map *map, const struct message *m, char *id_r)
{
	const struct mailbox_threads *of = map != NULL ? map_get_u64(&map->mailboxes, m->mailbox) : NULL;
	const struct message_thread *found =
		of != NULL ? bsearch(&m->uid, of->at, of->count, sizeof(*of->at), compare_message_uid) : NULL;

	if (found != NULL)
		ledger_write_thread_id(found->thread, id_r);
	return found != NULL;
}

/* The ledger has no copies with \Deleted, but it remembers their emails for a while. */
static uint32_t thread_of_message(const struct ledger *l, uint32_t folder, struct store_view *v,
                                  const struct message *m)
{
	uint32_t email = ledger_email_at(l, folder, m->uid);
	char id[EMAIL_ID_MAX];
	struct fault why;

	if (email == 0 && email_id_of(v, m, id, &why) == STORE_OK)
		email = ledger_find_past_email(l, bytes_of(id));
	return ledger_email(l, email)->thread;
}

static void copy_folder_threads(struct thread_map *map, const struct ledger *l, uint32_t folder, struct store_view *v)
{
	struct mailbox_threads *of;
	struct view_messages it;
	struct mailbox mailbox;
	struct message m;

	if (store_view_mailbox_by_id(v, l->folders[folder].handle.id, &mailbox, NULL) != STORE_OK)
		return;
	of = arena_alloc(&map->arena, sizeof(*of) + mailbox.exists * sizeof(*of->at));
	of->count = 0;
	store_view_messages(v, mailbox.id, 1, &it);
	while (of->count < mailbox.exists && view_messages_next(&it, &m)) {
		const uint32_t thread = thread_of_message(l, folder, v, &m);

		of->at[of->count] = (struct message_thread){ m.uid, ledger_thread(l, thread)->id };
		of->count += thread != 0 && !l->pages.is_lost;
	}
	view_messages_end(&it);
	(void)map_put_u64(&map->mailboxes, mailbox.id, of);
}

/* ONLY is 0 for all mailboxes of the tree. */
static bool copy_tree_threads(struct thread_load *load, struct bytes root, struct bytes user_id, mailbox_id_t only)
{
	struct mail_error *e = &load->call.result.error;
	struct ledger *l = ledger_open(&load->task, root, user_id, e);
	struct store_view *v = l != NULL ? mail_view(&load->task.user, &e->why) : NULL;
	const bool ok = v != NULL;

	if (l != NULL && !ok)
		e->code = MAIL_FAULT;
	for (uint32_t i = 1; ok && i < l->folder_count; i++) {
		if (l->folders[i].id != NULL && (only == 0 || l->folders[i].handle.id == only))
			copy_folder_threads(load->map, l, i, v);
	}
	store_view_close(&v);
	ledger_close(&l);
	if (ok || e->code == MAIL_INDEXING || e->code == MAIL_NO_MAILBOX || e->code == MAIL_LIMIT)
		e->code = MAIL_OK;
	return e->code == MAIL_OK;
}

static struct bytes find_user_id(struct mail_task *t)
{
	struct registry_txn *registry = registry_read();
	struct account account;
	const struct bytes id = account_by_name(registry, t->user.server->cfg, t->user.names.user, &account)
	                                ? arena_copy(&t->arena, bytes_of(account.id))
	                                : BYTES_LIT("");

	registry_end(&registry);
	return id;
}

static void run_thread_load(void *arg)
{
	struct thread_load *load = arg;
	const struct mail_user *u = &load->task.user;
	const struct bytes user_id = find_user_id(&load->task);
	struct bytes own = BYTES_NONE, other = BYTES_NONE;
	struct mailbox m;
	struct fault why;
	struct store_view *v = mail_view(u, &why);

	if (v == NULL) {
		(void)mail_fail_with(&load->call.result.error, &why);
		return;
	}
	if (load->has_own_tree && mail_find_inbox(u, v, &m, &why) == STORE_OK && ledger_exists(u, v, m.name, user_id))
		own = arena_copy(&load->task.arena, m.name);
	if (load->mailbox != 0 && store_view_mailbox_by_id(v, load->mailbox, &m, &why) == STORE_OK &&
	    !bytes_equal(names_top(m.name), own) && ledger_exists(u, v, names_top(m.name), user_id))
		other = arena_copy(&load->task.arena, names_top(m.name));
	store_view_close(&v);
	if ((own.n == 0 || copy_tree_threads(load, own, user_id, 0)) && other.n > 0)
		(void)copy_tree_threads(load, other, user_id, load->mailbox);
}

static void free_loaded_threads(void *arg)
{
	thread_map_free(arg);
}

static void end_thread_load(void *arg)
{
	struct thread_load *load = arg;

	arena_on_free(&load->call.arena, free_loaded_threads, load->map);
	load->call.result.tag = load->map;
	mail_task_fini(&load->task);
	mail_call_end(&load->call);
}

struct thread_map *thread_map_take(const struct mail_result *r)
{
	struct thread_map *lent = r->tag, *map = must_alloc(sizeof(*map));

	*map = *lent;
	*lent = (struct thread_map){ 0 };
	return map;
}

void thread_map_load(const struct mail_user *u, mailbox_id_t mailbox, bool has_own_tree, mail_done_fn *done)
{
	struct thread_load *load = mail_call_new(sizeof(*load), u, done);

	load->mailbox = mailbox;
	load->has_own_tree = has_own_tree;
	load->map = must_calloc(1, sizeof(*load->map));
	mail_task_init(&load->task, u->client->shard, u->names.user, "imap", u->client->peer);
	mail_task_start(&load->task, run_thread_load, end_thread_load, load);
}
