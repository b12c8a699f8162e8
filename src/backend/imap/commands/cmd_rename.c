/* RENAME (RFC 3501 section 6.3.5): a mailbox with all that is below it, as one entry of the journal. RENAME of one's
 * INBOX moves its messages into a new mailbox and leaves it empty; somebody else's goes with all that he has, and only
 * administrators rename that. Mailboxes stay on their server and partition, whatever is above the new name, but for the
 * form with the old name and a server. */
#include "answer.h"
#include "ask_directory.h"
#include "create_check.h"
#include "dispatch.h"
#include "event_script.h"
#include "limit.h"
#include "mailbox_op.h"
#include "operation.h"
#include "placement.h"
#include "user_command.h"

#define RENAME_MAX 10000

static void ended(struct client *c, struct mailbox_op *op)
{
	struct session *s = (struct session *)c;

	if (op->result == STORE_OK)
		session_resume(s, answer_ok(s->cmd, "renamed"));
	else
		session_resume(s, mailbox_op_answer(s, s->cmd, op));
}

struct renaming {
	struct rename_pair *pairs;
	struct bytes *acls;
	size_t count;
	struct limit_hit limit; /* that is exceeded, if it has a reason */
	bool has_clash;
	bool hides_inbox; /* one that is not for mail would become an INBOX */
	bool is_withheld; /* the user may not give one of them another owner */
};

/* Whether the user may give mailbox NAME another owner as part of the tree FROM. False: answered. */
static bool may_give(struct session *s, struct command *cmd, struct bytes name, const struct mailbox *m,
                     struct bytes from)
{
	acl_rights_t rights = mail_rights(&s->user, name, m->acl);

	/* "No such mailbox" would be said of FROM. */
	return session_allows(s, cmd, MAY_GIVE, bytes_equal(name, from) ? rights : rights | ACL_LOOKUP);
}

/* FROM and all below it, with their new names. */
static void collect(struct session *s, struct command *cmd, struct store_view *v, struct bytes from, struct bytes to,
                    struct renaming *r)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct mailbox m;
	struct fault why;
	size_t cap = 0;
	bool is_given = !names_same_owner(from, to);

	store_view_names(v, from, &it);
	while (view_names_next(&it, &name, &id))
		cap += bytes_equal(name, from) || names_is_below(name, from);
	view_names_end(&it);
	if (cap > RENAME_MAX) {
		r->limit = (struct limit_hit){ "too many mailboxes for one command", NULL, RENAME_MAX };
		return;
	}
	r->pairs = arena_array(&cmd->arena, cap, sizeof(*r->pairs));
	r->acls = arena_array(&cmd->arena, cap, sizeof(*r->acls));
	store_view_names(v, from, &it);
	while (r->count < cap && view_names_next(&it, &name, &id)) {
		struct buffer b = { 0 };

		if (!bytes_equal(name, from) && !names_is_below(name, from))
			continue;
		if (!names_administers(&s->user.names, name) && !mail_is_mail_name(v, name))
			continue;
		buffer_add(&b, to);
		buffer_add(&b, bytes_from(name, from.n));
		if (b.n > NAMES_MAX)
			r->limit = (struct limit_hit){ "a new name has too many bytes", NULL, NAMES_MAX };
		r->pairs[r->count].from = arena_copy(&cmd->arena, name);
		r->pairs[r->count].to = arena_copy(&cmd->arena, buffer_bytes(&b));
		if (store_view_mailbox_by_id(v, id, &m, &why) == STORE_OK) {
			r->acls[r->count] = arena_copy(&cmd->arena, m.acl);
			if (!mailbox_is_mail(m.acl) && names_is_user_root(buffer_bytes(&b)))
				r->hides_inbox = true;
			if (is_given && !r->is_withheld)
				r->is_withheld = !may_give(s, cmd, name, &m, from);
		}
		r->has_clash = r->has_clash || store_view_mailbox(v, buffer_bytes(&b), &m, &why) == STORE_OK;
		r->count++;
		buffer_fini(&b);
	}
	view_names_end(&it);
}

static enum cmd_step rename_inbox(struct session *s, struct bytes from, struct bytes to, struct bytes acl,
                                  uint64_t messages)
{
	struct mailbox_op *op;

	if (!event_script_allows_rename(s, s->cmd, &(struct rename_pair){ from, to }, 1))
		return CMD_DONE;
	op = mailbox_op_new(&s->client, ended);
	mailbox_op_rename_inbox(op, from, to, acl, messages);
	mailbox_op_start(op);
	return CMD_WANT_COMMIT;
}

static enum cmd_step rename_tree(struct session *s, struct command *cmd, const struct renaming *r)
{
	struct mailbox_op *op;

	if (r->limit.reason != NULL)
		return limit_answer(s, cmd, &r->limit);
	if (r->count == 0)
		return answer_no(cmd, "NONEXISTENT", "no such mailbox");
	if (r->is_withheld)
		return CMD_DONE; /* answered */
	if (r->hides_inbox)
		return answer_no(cmd, "CANNOT", "a mailbox that is not for mail cannot become an INBOX");
	if (r->has_clash)
		return answer_no(cmd, "ALREADYEXISTS", "there is a mailbox of the new name");
	if (!event_script_allows_rename(s, cmd, r->pairs, r->count))
		return CMD_DONE;
	op = mailbox_op_new(&s->client, ended);
	mailbox_op_rename(op, r->pairs, r->acls, r->count);
	mailbox_op_start(op);
	return CMD_WANT_COMMIT;
}

/* Whether the user may rename what is below LEVEL, which is no mailbox. LIST must show it to them, and without a parent
 * that speaks for the tree they need the right in every mailbox. A mailbox that IS_HIDDEN from them is refused like a
 * level in which they lack that right. False: answered. */
static bool may_take_level(struct session *s, struct command *cmd, struct store_view *v, struct bytes level,
                           bool is_hidden)
{
	bool is_listed = false, has_all_rights = !is_hidden;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct mailbox m;
	struct fault why;
	size_t count = 0;

	store_view_names(v, bytes_of(arena_printf(&cmd->arena, "%.*s.", BYTES_FMT(level))), &it);
	while (count <= RENAME_MAX && view_names_next(&it, &name, &id)) {
		acl_rights_t rights = 0;

		if (!names_is_below(name, level))
			continue;
		if (store_view_mailbox_by_id(v, id, &m, &why) == STORE_OK)
			rights = mail_rights(&s->user, name, m.acl);
		is_listed = is_listed || access_grants(MAY_LIST, rights);
		has_all_rights = has_all_rights && access_grants(MAY_RENAME, rights);
		count++;
	}
	view_names_end(&it);
	return (is_listed && has_all_rights) || session_allows(s, cmd, MAY_RENAME, is_listed ? ACL_LOOKUP : 0);
}

/* Whether the user may take FROM away, or what is below it where FROM itself is no mailbox. False: answered. */
static bool may_take(struct session *s, struct command *cmd, struct bytes from)
{
	bool is_own = names_administers(&s->user.names, from) ||
	              names_is_owner(&s->user.names, from, bytes_of(s->identity.user)),
	     may;
	struct store_view *v = session_view(s, cmd);
	struct mailbox m;
	struct fault why;
	enum store_result result;
	acl_rights_t rights;

	if (v == NULL)
		return false;
	result = store_view_mailbox(v, from, &m, &why);
	if (result == STORE_NO_MAILBOX)
		may = is_own || may_take_level(s, cmd, v, from, false);
	else if (result == STORE_OK && access_decide(MAY_RENAME, mail_rights(&s->user, from, m.acl)) == ACCESS_HIDDEN)
		may = may_take_level(s, cmd, v, from, true);
	else
		may = session_mailbox(s, cmd, v, from, MAY_RENAME, &m, &rights);
	store_view_close(&v);
	if (may && !is_own && names_is_user_root(from)) {
		(void)answer_no(cmd, "CANNOT", "somebody else's INBOX is not renamed");
		return false;
	}
	return may;
}

static enum cmd_step go_on_with_tree(struct session *s, struct command *cmd,
                                     const struct member_directory_request *below)
{
	struct bytes from, to;
	struct renaming r = { 0 };
	struct store_view *v;

	if (!ask_directory_all_here(s, cmd, below) || !session_two_names(s, cmd, &from, &to) ||
	    !session_is_on_one_partition(s, cmd, from) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	collect(s, cmd, v, from, to, &r);
	store_view_close(&v);
	return rename_tree(s, cmd, &r);
}

/* The new name is free, and the user may make a mailbox there. */
static enum cmd_step go_on(struct session *s, struct command *cmd, struct bytes acl)
{
	struct bytes from, to;
	struct store_view *v;
	struct mailbox m;
	struct fault why;
	uint64_t messages;

	if (!session_two_names(s, cmd, &from, &to))
		return CMD_DONE;
	if (!names_is_inbox(&s->user.names, from, bytes_of(s->identity.user)))
		return ask_directory(s, MEMBER_BELOW, from, go_on_with_tree);
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	messages = store_view_mailbox(v, from, &m, &why) == STORE_OK ? m.exists : 0;
	store_view_close(&v);
	return rename_inbox(s, from, to, acl, messages);
}

/* It was done: all that is below TO now may have come from below FROM. */
static enum cmd_step repeat(struct session *s, struct command *cmd, struct bytes from, struct bytes to)
{
	struct store_view *v = session_view(s, cmd);
	struct renaming r = { 0 };

	if (v == NULL)
		return CMD_DONE;
	collect(s, cmd, v, to, from, &r);
	store_view_close(&v);
	for (size_t i = 0; i < r.count; i++)
		r.pairs[i] = (struct rename_pair){ .from = r.pairs[i].to, .to = r.pairs[i].from };
	return operation_repeat_list(s, cmd, r.pairs, r.count, ended);
}

static enum cmd_step rename_mailboxes(struct session *s, struct command *cmd)
{
	struct bytes from, to;

	if (!session_two_names(s, cmd, &from, &to))
		return CMD_DONE;
	return may_take(s, cmd, from) ? create_check(s, cmd, to, go_on) : CMD_DONE;
}

enum cmd_step cmd_rename(struct session *s, struct command *cmd)
{
	size_t partition;
	struct bytes from, to;
	struct fault why;

	if (!session_two_names(s, cmd, &from, &to))
		return CMD_DONE;
	if (s->client.is_repeated)
		return repeat(s, cmd, from, to);
	if (bytes_equal(from, to)) /* with a place behind it as cyradm says it */
		return cmd->c.partition.n > 0 ? user_command_move(s, cmd, from, cmd->c.partition)
		                              : answer_no(cmd, "ALREADYEXISTS", "that is its name");
	if (!placement_is_here(s->backend, cmd->c.partition, &partition))
		return answer_no(cmd, "CANNOT", "a mailbox gets another name or another server, not both at once");
	if (partition != PARTITION_NONE && !may_take(s, cmd, from)) /* the next answer reveals where it is */
		return CMD_DONE;
	if (partition != PARTITION_NONE && partition != placement_of(s->backend, from))
		return answer_no(cmd, "CANNOT", "a mailbox gets another name or another partition, not both at once");
	if (names_is_below(to, from) && !names_is_inbox(&s->user.names, from, bytes_of(s->identity.user)))
		return answer_no(cmd, "CANNOT", "a mailbox cannot go below itself");
	if (bytes_ends(from, BYTES_LIT("!user"))) /* its mailboxes would move without the users' other data */
		return answer_no(cmd, "CANNOT", "the users of a domain are renamed one at a time");
	if (names_is_user_root(to) && !names_check_new_owner(&s->user.names, to, &why))
		return answer_no(cmd, "CANNOT", arena_str(&cmd->arena, bytes_of(why.what)));
	return user_command(s, cmd, from, to, rename_mailboxes);
}
