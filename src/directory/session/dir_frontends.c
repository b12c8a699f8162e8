/* dir_frontends.c - changes go to the store, and the node table follows the store. A removal therefore takes the same
 * path whichever mupdate server has received it. */
#include "dir_frontends.h"

#include "dir_guard.h"
#include "frontend_list.h"
#include "log.h"
#include "record_store.h"
#include "role.h"

void dir_frontends_remember(struct directory *d, const struct node *f)
{
	struct buffer addresses = { 0 };
	struct dir_change *c;

	if (d->is_stopping)
		return;
	services_write(&addresses, &f->at);
	c = change_new(CHANGE_FRONTEND);
	c->name = arena_copy(&c->arena, bytes_of(f->name));
	c->command = RECORD_ACTIVATE;
	c->location = arena_copy(&c->arena, buffer_bytes(&addresses));
	dir_writer_submit(d->writer, c);
	buffer_fini(&addresses);
}

static void restore_frontend(struct directory *d, struct bytes name, struct bytes addresses)
{
	struct services at;
	struct node *f;

	if (node_table_front(&d->nodes, name, false) != NULL || d->nodes.fronts.n >= NODE_TABLE_FRONTS_MAX ||
	    !services_parse(addresses, &at))
		return;
	f = node_table_front(&d->nodes, name, true);
	f->at = at;
	dir_tell_node(d, f);
}

static void drop_frontend(struct directory *d, struct bytes name)
{
	struct buffer line = { 0 };

	log_event(LOG_INFO, "directory.frontend.forgotten", LOG_BYTES("name", name));
	buffer_add_str(&line, "* XFORGET");
	mupdate_add_string(&line, name);
	buffer_add_str(&line, "\r\n");
	dir_tell_watchers_from(d, DIR_LEVEL_MOVES, buffer_bytes(&line));
	buffer_fini(&line);
	roster_forget_frontend(d->role->roster, name);
	node_table_remove_front(&d->nodes, name);
	dir_status_changed(d);
}

static void apply_frontend_list(struct directory *d, struct bytes list)
{
	struct cursor c = cursor_of(list);
	struct map stored = { 0 };
	struct bytes name, addresses;
	void *value;

	while (frontend_list_next(&c, &name, &addresses)) {
		(void)map_put(&stored, name, d);
		restore_frontend(d, name, addresses);
	}
	for (struct map_iter it = { 0 }; map_next(&d->nodes.fronts, &it, &name, &value);) {
		if (((const struct node *)value)->session == 0 && map_get(&stored, name) == NULL)
			drop_frontend(d, name);
	}
	map_fini(&stored);
}

void dir_frontends_load(struct directory *d)
{
	struct kv_txn *t = kv_read(d->kv, NULL);
	struct bytes list;

	if (t != NULL && frontends_get(t, &list) == KV_OK)
		apply_frontend_list(d, list);
	else
		log_event(LOG_ERROR, "directory.frontend.unreadable");
	kv_end(&t);
}

void dir_frontends_forget(struct dir_session *s, const struct mupdate_line *line)
{
	const struct node *f = node_table_front(&s->dir->nodes, line->args[0], false);
	struct dir_change *c;

	if (dir_guard_applies(s)) {
		dir_answer(s, line->tag, "NO", dir_guard_refuse(s, "forget a frontend"));
		return;
	}
	if (f == NULL || f->session != 0) {
		dir_answer(s, line->tag, "NO",
		           f == NULL ? "there is no frontend of that name"
		                     : "that frontend is connected; stop it first");
		return;
	}
	c = change_new(CHANGE_FRONTEND);
	c->session = s->id;
	c->tag = arena_copy(&c->arena, line->tag);
	c->name = arena_copy(&c->arena, line->args[0]);
	c->command = RECORD_DELETE;
	s->writes++;
	dir_writer_submit(s->dir->writer, c);
}
