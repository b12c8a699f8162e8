/* admin_audit.c - an event names the command and its mailboxes or scripts, but has none of their content. */
#include "admin_audit.h"

#include "audit_event.h"
#include "login_admins.h"
#include "policy.h"
#include "user_name.h"

/* The API's workers and the daemons log in with accounts of `proxyservers`, and have entries of their own. */
static bool acts_as_administrator(const struct names *n, const char *authcid)
{
	const struct bytes name = bytes_of(authcid);

	if (!n->is_admin && !n->is_domain_admin && bytes_equal(name, n->user))
		return false;
	return name.n > 0 && (auth_is_proxy(n->config, name) ? n->is_admin && bytes_equal(name, n->user)
	                                                     : login_is_any_admin(n->config, name));
}

static void record_command(void *event)
{
	audit_event(event);
}

static struct audit_event *begin_command_event(struct arena *a, const struct conn *conn, const char *authcid)
{
	struct audit_event *e = arena_alloc(a, sizeof(*e));

	*e = (struct audit_event){ .caller = arena_copy(a, bytes_of(authcid)),
		                   .address = arena_copy(a, bytes_of(conn_peer(conn))),
		                   .error = BYTES_LIT(
					   "the connection has ended first; the command may have taken effect") };
	arena_on_free(a, record_command, e);
	return e;
}

void admin_audit_answer(struct arena *a, struct audit_event *event, bool is_ok, struct bytes text)
{
	if (event != NULL)
		event->error = is_ok ? BYTES_NONE : text.n > 0 ? arena_copy(a, text) : BYTES_LIT("refused");
}

/* IMAP. */

static bool opens_mailbox(const struct imap_command *c)
{
	return c->verb == IMAP_SELECT || c->verb == IMAP_EXAMINE;
}

/* The argument of XSESSIONS, if C is that command with ACTION. */
static struct bytes sessions_argument(const struct imap_command *c, const char *action)
{
	if (c->verb != IMAP_XSESSIONS || c->word_count < 2)
		return BYTES_NONE;
	return bytes_equal_nocase_str(c->words[0], action) ? c->words[1] : BYTES_NONE;
}

bool admin_audit_applies(const struct names *n, const char *authcid, const struct imap_command *c)
{
	const bool changes_access = sessions_argument(c, "END").n > 0 || sessions_argument(c, "UNBLOCK").n > 0;

	return ((c->row->traits & IMAP_T_CHANGES) != 0 || opens_mailbox(c) || changes_access) &&
	       acts_as_administrator(n, authcid);
}

/* The owner of the mailbox that a client calls EXTERNAL. Empty if it is shared, or no mailbox. */
static struct bytes owner_of_argument(struct arena *a, const struct names *n, struct bytes external)
{
	struct buffer internal = { 0 }, owner = { 0 };
	struct fault why;

	if (external.n > 0 && names_to_internal(n, external, &internal, &why))
		(void)names_owner(n, buffer_bytes(&internal), &owner);
	buffer_fini(&internal);
	return arena_adopt(a, &owner);
}

static struct bytes describe_imap_arguments(struct arena *a, struct bytes selected, const struct imap_command *c)
{
	const struct bytes words[] = {
		selected, c->mailbox, c->target, c->partition, c->identifier, c->rights, sessions_argument(c, "UNBLOCK")
	};
	struct buffer text = { 0 };

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (words[i].n > 0)
			buffer_addf(&text, "%s%.*s", text.n > 0 ? " " : "", BYTES_FMT(words[i]));
	}
	return arena_adopt(a, &text);
}

/* A domain's administrator is also a user. Returns whether the command concerns only their own mailboxes, and puts the
 * other users into OWNERS, which begins empty. No command has more than two mailboxes. */
static bool concerns_only_own_mail(struct arena *a, const struct names *n, struct bytes authcid, struct bytes selected,
                                   const struct imap_command *c, struct bytes owners[2])
{
	const struct bytes mailboxes[] = { selected, c->mailbox, c->target };
	size_t count = 0, own = 0;

	if (sessions_argument(c, "END").n > 0)
		owners[0] = arena_copy(a, c->words[1]);
	for (size_t i = 0; i < sizeof(mailboxes) / sizeof(mailboxes[0]); i++) {
		const struct bytes owner = owner_of_argument(a, n, mailboxes[i]);

		count += mailboxes[i].n > 0;
		if (c->verb != IMAP_SETQUOTA && user_name_same(n->config, owner, authcid))
			own++;
		else if (owner.n > 0 && !bytes_equal(owner, owners[0]))
			owners[owners[0].n > 0 ? 1 : 0] = owner;
	}
	return count > 0 && own == count;
}

struct audit_event *admin_audit_imap(struct arena *a, const struct conn *conn, const struct names *n,
                                     const char *authcid, const struct imap_command *c, struct bytes selected)
{
	struct buffer external = { 0 };
	struct audit_event *e;
	struct bytes owners[2] = { 0 };

	if (c->row->states == IMAP_ST_SELECTED && selected.n > 0)
		names_to_external(n, selected, &external);
	selected = arena_adopt(a, &external);
	if (concerns_only_own_mail(a, n, bytes_of(authcid), selected, c, owners))
		return NULL;
	e = begin_command_event(a, conn, authcid);
	e->operation = c->row->name;
	e->summary = opens_mailbox(c) ? "Open a mailbox by IMAP" : "Make a change by IMAP";
	e->protocol = BYTES_LIT("imap");
	e->user = owners[0];
	e->other_user = owners[1];
	e->detail = describe_imap_arguments(a, selected, c);
	return e;
}

/* ManageSieve. */

struct audit_event *admin_audit_sieve(struct arena *a, const struct conn *conn, const struct names *n,
                                      const char *authcid, const struct managesieve_command *c)
{
	struct audit_event *e;

	if ((c->traits & MANAGESIEVE_T_CHANGES) == 0 || !acts_as_administrator(n, authcid))
		return NULL;
	e = begin_command_event(a, conn, authcid);
	e->operation = c->name;
	e->summary = "Change a script by ManageSieve";
	e->protocol = BYTES_LIT("sieve");
	e->user = n->is_admin ? BYTES_NONE : arena_copy(a, n->user);
	e->detail = arena_copy(a, c->args[0]);
	return e;
}
