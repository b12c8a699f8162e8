/* mailbox_list_moves.c - the records of trees that move from or to this server. */
#include "location.h"
#include "mailbox_list_private.h"
#include "names.h"
#include "store_view.h"
#include "view_find.h"

/* Tell of all that is at and below ROOT: one that was being created when it moved is not active yet. */
static void announce_tree(struct local_member *m, struct bytes root)
{
	struct view_names it;
	struct mailbox mailbox;
	struct bytes name;
	mailbox_id_t id;
	struct store_view *v = store_set_view(&m->o.partitions->set, NULL);

	if (v == NULL)
		return;
	store_view_tree(v, root, &it);
	while (view_names_next(&it, &name, &id)) {
		if (!mailbox_list_is_withheld(m, name) && store_view_mailbox_by_id(v, id, &mailbox, NULL) == STORE_OK)
			mailbox_list_add(m, &mailbox);
	}
	view_names_end(&it);
	store_view_close(&v);
}

static void retract_if_absent(void *member, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct local_member *m = member;
	struct mailbox mailbox;
	struct store_view *v;

	(void)acl;
	if (!is_active || !m->is_serving || m->is_closed ||
	    !location_same_server(location_of(location).server, bytes_of(m->server)) || mailbox_list_is_busy(m, name) ||
	    (v = store_set_view(&m->o.partitions->set, NULL)) == NULL)
		return;
	if (store_view_mailbox(v, name, &mailbox, NULL) == STORE_NO_MAILBOX)
		mailbox_list_retract(m, name);
	store_view_close(&v);
}

/* An old copy of the directory may have more records in a tree than mailboxes have arrived. No comparison removes them
 * during the move. */
static void retract_surplus_below(struct local_member *m, struct bytes root)
{
	struct buffer prefix = { 0 };
	struct bytes arg;

	buffer_addf(&prefix, "%.*s.", BYTES_FMT(root));
	arg = buffer_bytes(&prefix);
	if (mupdate_client_level(m->directory) >= MUPDATE_LEVEL_PREFIX)
		(void)mupdate_client_send(m->directory, "XPREFIX", &arg, 1, retract_if_absent, NULL, m);
	buffer_fini(&prefix);
}

bool mailbox_list_is_moving(const struct local_member *m, struct bytes name)
{
	bool is;

	(void)pthread_mutex_lock(&m->mailboxes->lock);
	is = moving_trees_concern(&m->mailboxes->moving, name);
	(void)pthread_mutex_unlock(&m->mailboxes->lock);
	return is;
}

void mailbox_list_told_job(struct local_member *m, const struct user_job_line *job)
{
	bool has_arrived;

	(void)pthread_mutex_lock(&m->mailboxes->lock);
	has_arrived = moving_trees_told(&m->mailboxes->moving, m->server, job);
	(void)pthread_mutex_unlock(&m->mailboxes->lock);
	if (has_arrived && m->mailboxes->is_named && m->is_serving) {
		announce_tree(m, job->from);
		retract_surplus_below(m, job->from);
	}
}

void mailbox_list_expect_jobs(struct local_member *m)
{
	(void)pthread_mutex_lock(&m->mailboxes->lock);
	moving_trees_begin_list(&m->mailboxes->moving);
	(void)pthread_mutex_unlock(&m->mailboxes->lock);
}

void mailbox_list_told_jobs(struct local_member *m)
{
	(void)pthread_mutex_lock(&m->mailboxes->lock);
	moving_trees_all_told(&m->mailboxes->moving);
	(void)pthread_mutex_unlock(&m->mailboxes->lock);
}
