/* dir_guard.c - applies `restrict_backends` to a session's changes of the registry and of mailboxes. */
#include "dir_guard.h"

#include "backend_records.h"
#include "backend_wall.h"
#include "location.h"
#include "log.h"
#include "names.h"
#include "open_job.h"
#include "policy.h"
#include "record_store.h"
#include "registry.h"
#include "registry_batch.h"
#include "registry_kinds.h"
#include "registry_link.h"

bool dir_guard_applies(const struct dir_session *s)
{
	return s->server != NULL && backend_wall_is_up_here(s->dir->config);
}

bool dir_guard_doubts(const struct dir_session *s)
{
	const struct server *server;
	struct registry_txn *t;
	bool is_trusted;

	if (!dir_guard_applies(s))
		return false;
	server = node_table_server(&s->dir->nodes, bytes_of(s->server), false);
	t = registry_read();
	is_trusted = (server != NULL && server->is_lost && !server->is_foreign) ||
	             backend_wall_trusts(t, bytes_of(s->server));
	registry_end(&t);
	return !is_trusted;
}

static void log_guard_refusal(const struct dir_session *s, const char *text)
{
	log_event(LOG_WARNING, "directory.backend.refused", LOG_STR("server", s->server),
	          LOG_STR("peer", conn_peer(s->conn)), LOG_STR("why", text));
}

const char *dir_guard_refuse(struct dir_session *s, const char *action)
{
	const char *text = arena_printf(&s->arena, "[CANNOT] restrict_backends forbids a server's account to %s",
	                                action);

	log_guard_refusal(s, text);
	return text;
}

bool dir_guard_allows_update(struct dir_session *s, struct bytes request, struct fault *why)
{
	struct registry_txn *t;
	bool allows;

	if (!dir_guard_applies(s))
		return true;
	t = registry_read();
	allows = backend_records_allow(t, s->dir->config, registry_lower(t, bytes_of(s->server)), request, why);
	registry_end(&t);
	if (!allows && why->kind == FAULT_CLIENT)
		log_guard_refusal(s, why->what);
	return allows;
}

static void select_all_but_wall(struct bytes offer, struct buffer *to)
{
	struct registry_line line;

	while (registry_batch_next(&offer, &line)) {
		if (!bytes_equal_str(line.key, SITE_RECORDS SITE_WALL_RECORD))
			registry_batch_add(to, &line);
	}
}

static bool select_doubted_offer(struct dir_session *s, struct bytes offer, struct buffer *to, struct fault *why)
{
	struct registry_txn *t = registry_read();
	const struct bytes withheld = backend_records_select(t, registry_lower(t, bytes_of(s->server)), offer, to);
	const bool has_failed = registry_has_failed(t, why);

	registry_end(&t);
	if (has_failed || withheld.n == 0)
		return !has_failed;
	(void)fault_set(why, FAULT_CLIENT,
	                REGISTRY_AHEAD "restrict_backends does not accept a server's newer record %.*s",
	                BYTES_FMT(withheld));
	if (!s->is_ahead)
		log_guard_refusal(s, why->what);
	s->is_ahead = true;
	return false;
}

bool dir_guard_select_offer(struct dir_session *s, struct bytes offer, struct buffer *to, struct fault *why)
{
	if (s->server == NULL || (!config_switch(s->dir->config, "restrict_backends") && !dir_guard_applies(s))) {
		buffer_add(to, offer);
		return true;
	}
	if (!registry_batch_check(offer, false, why))
		return false;
	if (dir_guard_doubts(s))
		return select_doubted_offer(s, offer, to, why);
	select_all_but_wall(offer, to);
	return true;
}

bool dir_guard_is_privileged(const struct directory *d, struct bytes inbox)
{
	struct buffer user = { 0 };
	const bool is = job_is_inbox(inbox) && names_owner(&(struct names){ 0 }, inbox, &user) &&
	                auth_is_privileged(d->config, buffer_bytes(&user));

	buffer_fini(&user);
	return is;
}

static bool is_reserved_by_other_roost_server(const struct dir_session *s, struct bytes name)
{
	struct kv_txn *t = kv_read(s->dir->kv, NULL);
	const struct server *owner = NULL;
	struct record record;

	if (t != NULL && record_get(t, name, &record) == KV_OK && record.state == RECORD_RESERVED)
		owner = node_table_server(&s->dir->nodes, location_of(record.location).server, false);
	kv_end(&t);
	return owner != NULL && !owner->is_foreign && owner->epoch > 0 &&
	       !location_same_server(bytes_of(owner->name), bytes_of(s->server));
}

static bool has_moved_to_sender(const struct dir_session *s, struct bytes name)
{
	MAP_EACH (entry, &s->dir->jobs.open) {
		const struct job *job = &((const struct open_job *)entry.value)->job;

		if (job->move.is_moved && job_concerns(job, name) &&
		    location_same_server(job->move.target, bytes_of(s->server)))
			return true;
	}
	return false;
}

/* A replica's writes are answered with OK and ignored, because an error would stop Cyrus's replication. */
static bool is_master_at_cyrus(const struct dir_session *s)
{
	const struct server *own = node_table_server(&s->dir->nodes, bytes_of(s->server), false);

	return own != NULL && own->is_foreign && s->member != NULL && strcmp(own->master, s->member) == 0;
}

static bool is_active_in_roost(const struct dir_session *s, struct bytes name)
{
	struct kv_txn *t = kv_read(s->dir->kv, NULL);
	const struct server *owner = NULL;
	struct record record;

	if (t != NULL && record_get(t, name, &record) == KV_OK && record.state == RECORD_ACTIVE)
		owner = node_table_server(&s->dir->nodes, location_of(record.location).server, false);
	kv_end(&t);
	return owner != NULL && !owner->is_foreign && owner->epoch > 0;
}

/* A replica that has missed an XFER still has the user's mailboxes, and announces them once it is promoted. */
static bool is_stale_copy_at_cyrus(const struct dir_session *s, struct bytes name)
{
	const struct bytes top = names_top(name);

	if (!is_master_at_cyrus(s) || dir_move_has(s->dir, top))
		return false;
	if (bytes_ends(name, BYTES_LIT(".#sieve"))) /* a move to Cyrus creates it before the commit */
		return false;
	return is_active_in_roost(s, names_is_user_root(top) ? top : name);
}

/* With Debian's defaults, Cyrus creates an INBOX for every login, and may have done so before it joined. */
static bool is_new_privileged_inbox(const struct dir_session *s, struct bytes name)
{
	struct record record;
	struct kv_txn *t;
	bool is_new;

	if (!is_master_at_cyrus(s) || !dir_guard_is_privileged(s->dir, name))
		return false;
	t = kv_read(s->dir->kv, NULL);
	is_new = t != NULL && record_get(t, name, &record) == KV_OK && record.state == RECORD_NONE;
	kv_end(&t);
	return is_new;
}

const char *dir_guard_mailbox_refusal(struct dir_session *s, enum record_command command, struct bytes name)
{
	s->has_deleted_as_cyrus |= command == RECORD_DELETE && !s->has_joined;
	if (!dir_guard_applies(s))
		return NULL;
	if (command == RECORD_ACTIVATE && is_stale_copy_at_cyrus(s, name))
		return dir_guard_refuse(s, "activate a mailbox that has moved to Roost");
	if (command == RECORD_ACTIVATE && is_new_privileged_inbox(s, name))
		return dir_guard_refuse(s, "activate the INBOX of a privileged account");
	/* Only Cyrus passes a mailbox on in this way. */
	if (command == RECORD_ACTIVATE && is_reserved_by_other_roost_server(s, name) && !has_moved_to_sender(s, name))
		return dir_guard_refuse(s, "activate a mailbox that another server has reserved");
	/* After a DELETE, this would count as a rename by Cyrus, and the account would keep its password. */
	if (command == RECORD_RESERVE && (!s->has_joined || s->has_deleted_as_cyrus) &&
	    dir_guard_is_privileged(s->dir, name))
		return dir_guard_refuse(s, "reserve the INBOX of a privileged account");
	return NULL;
}
