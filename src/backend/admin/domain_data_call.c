/* domain_data_call.c - finds or erases a domain's mailboxes and rights, in one walk over this server's names.
 *
 * Quota roots, scripts, metadata and expunged mail end with their mailboxes. An erasure can be repeated, so it needs no
 * operation id. */
#include "domain_data_call.h"

#include "domain.h"
#include "domain_data_wire.h"
#include "mailbox_op.h"
#include "mailbox_walk.h"
#include "registry.h"

#define DOMAIN_ERASURES_PER_CALL 500

struct domain_sweep {
	struct call *call;
	struct bytes domain;
	json_t *response, *trees;

	/* The current mailbox. Its ACL is empty if the mailbox itself is the domain's. */
	struct name_walk walk;
	struct buffer acl, new_acl;
};

static void note_domain_data(struct domain_sweep *s, const char *kind, struct bytes name)
{
	json_t *found = json_object_get(s->response, kind);

	if (found == NULL) {
		found = json_pack("{so}", "example", jmap_string(name));
		(void)json_object_set_new(s->response, kind, found);
	}
	registry_set_number(found, "count", json_get_number(found, "count") + 1);
}

/* The mailboxes of a tree are mostly consecutive, and a repetition does no harm. */
static void note_shared_tree(struct domain_sweep *s, struct bytes top)
{
	const json_t *last = json_array_get(s->trees, json_array_size(s->trees) - 1);

	if (!names_is_user_root(top) && !bytes_equal(jmap_bytes(last), top) &&
	    json_array_size(s->trees) < DOMAIN_ERASURES_PER_CALL)
		(void)json_array_append_new(s->trees, jmap_string(top));
}

/* If ACL names somebody in the domain, set both ACLs of S. */
static bool find_rights_of_domain(struct domain_sweep *s, struct bytes acl)
{
	struct bytes rest = acl, who;
	acl_rights_t rights;

	while (acl_next(&rest, &who, &rights)) {
		struct buffer smaller = { 0 };

		if (!domain_has_name(s->domain, who))
			continue;
		acl_set(&smaller, s->acl.n > 0 ? buffer_bytes(&s->new_acl) : acl, who, 0);
		buffer_fini(&s->new_acl);
		s->new_acl = smaller;
		if (s->acl.n == 0)
			buffer_add(&s->acl, acl);
	}
	return s->acl.n > 0;
}

/* Returns whether the current mailbox has data of the domain. Nobody can restore the old copy that a move has left. */
static bool examine_for_domain(struct domain_sweep *s)
{
	struct bytes name = s->walk.name;
	const bool is_deleted = names_is_deleted(name, &name, NULL);
	struct mailbox m;

	buffer_clear(&s->acl);
	if (names_is_stale(s->walk.name, NULL) || names_is_moving(name))
		return false;
	if (domain_has_mailbox(s->domain, name)) {
		note_domain_data(s, is_deleted ? DOMAIN_DATA_DELETED : DOMAIN_DATA_FOLDERS, name);
		note_shared_tree(s, names_top(name));
		return true;
	}
	if (is_deleted || store_view_mailbox_by_id(s->walk.view, s->walk.id, &m, NULL) != STORE_OK ||
	    !find_rights_of_domain(s, m.acl))
		return false;
	note_domain_data(s, DOMAIN_DATA_RIGHTS, name);
	return true;
}

static void end_domain_erasure(const struct mailbox_op *op, void *step)
{
	struct mail_error e;

	mail_step_end(step, mailbox_op_succeeded(op, &e) || e.code == MAIL_NO_MAILBOX ? NULL : &e);
}

static void start_domain_erasure(struct mail_step *step, const struct mail_user *u, mail_done_fn *done)
{
	const struct domain_sweep *s = step->arg;
	struct mailbox_op *op = mailbox_op_new(u->client, end_domain_erasure, step);

	op->keeps_nothing = true;
	if (s->acl.n > 0)
		mailbox_op_set_acl(op, s->walk.name, buffer_bytes(&s->acl), buffer_bytes(&s->new_acl));
	else
		mailbox_op_delete(op, &s->walk.name, 1);
	mailbox_op_start(op);
}

static bool erase_for_domain(struct domain_sweep *s)
{
	struct mail_step step = { .start = start_domain_erasure, .arg = s };

	name_walk_pause(&s->walk);
	return mail_task_run(&s->call->task, &(struct mail_step *){ &step }, 1) || call_fail_with(s->call, &step.error);
}

static bool sweep_domain(struct domain_sweep *s, bool erases)
{
	size_t erased = 0;
	bool ok = true;

	while (ok && erased < DOMAIN_ERASURES_PER_CALL && name_walk_next(&s->walk)) {
		if (examine_for_domain(s) && erases) {
			ok = erase_for_domain(s);
			erased++;
		}
	}
	registry_set_flag(s->response, "hasMore", erased == DOMAIN_ERASURES_PER_CALL);
	if (!name_walk_end(&s->walk) && ok)
		return call_fail(s->call, "serverUnavailable", "a partition cannot be read");
	return ok;
}

/* A delayed call must not erase the mail of the domain's next owner. */
static bool check_domain_is_deleting(struct call *c, struct bytes domain)
{
	struct registry_txn *t = registry_read();
	const bool is_deleting = domain_state_of(domain_find(t, domain)) == DOMAIN_DELETING;
	const bool ok = registry_certainty(t, REGISTRY_TO_DESTROY, is_deleting) == CERTAIN_YES;

	registry_end(&t);
	return ok || call_fail(c, "serverUnavailable", "this server cannot confirm that the domain is being deleted");
}

static bool serve_domain_data(struct call *c)
{
	const bool erases = json_get_flag(c->head.arguments, "erase");
	struct domain_sweep s = { .call = c,
		                  .domain = json_get_bytes(c->head.arguments, "domain"),
		                  .response = json_object(),
		                  .trees = json_array(),
		                  .walk.stores = c->backend->stores };
	bool ok;

	(void)json_object_set_new(s.response, "trees", s.trees);
	ok = (!erases || check_domain_is_deleting(c, s.domain)) && sweep_domain(&s, erases) &&
	     call_respond(c, NULL, json_incref(s.response));
	json_decref(s.response);
	buffer_fini(&s.acl);
	buffer_fini(&s.new_acl);
	return ok;
}

const struct call_handler domain_data_calls[] = {
	{ DOMAIN_DATA_CALL, serve_domain_data, NULL, CALL_FOR_ADMINS },
	{ 0 },
};
