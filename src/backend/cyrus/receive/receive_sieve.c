/* receive_sieve.c - Sieve scripts come as files, or as the messages of a mailbox of their own type, which is not kept.
 * Each that was sent has an attribute of IMPORT_USER with its key, which holds its UID there, or 0. Other scripts are
 * left alone. */
#include "receiver_private.h"

#include "imap_flags.h"
#include "managesieve_command.h"
#include "mime_syntax.h"
#include "script_cache.h"
#include "scripts.h"
#include "view_scripts.h"

static struct bytes pushed_script_key(struct receiver *r, struct bytes name)
{
	return bytes_of(arena_printf(&r->arena, "%c%.*s", SCRIPT_MARK, BYTES_FMT(bytes_sub(name, 0, SCRIPT_NAME_MAX))));
}

static bool was_script_pushed(struct receiver *r, const struct copy *inbox, struct bytes name)
{
	return copy_attribute(r, inbox->id, BYTES_LIT(IMPORT_USER), pushed_script_key(r, name)).n > 0;
}

static bool is_active_script(struct receiver *r, const struct copy *inbox, struct bytes name)
{
	return bytes_equal(name, copy_attribute(r, inbox->id, BYTES_LIT(SCRIPTS_USER), BYTES_LIT(SCRIPT_ACTIVE)));
}

static void plan_active_script(struct change_list *to, struct bytes name)
{
	change_list_add(to, BYTES_LIT(SCRIPTS_USER), BYTES_LIT(SCRIPT_ACTIVE), name);
}

static bool plan_pushed_script(struct receiver *r, const struct copy *inbox, struct bytes name, struct bytes text,
                               uint32_t uid, struct change_list *to)
{
	const struct bytes key = pushed_script_key(r, name);

	if (!managesieve_is_name(name) || name.n > SCRIPT_NAME_MAX || text.n > SCRIPT_TEXT_MAX)
		return receiver_refuse(r, NO_BAD, "%.*s: a script cannot have that name or size: %.*s",
		                       BYTES_FMT(inbox->name), BYTES_FMT(name));
	change_list_add(to, BYTES_LIT(SCRIPTS_USER), key, script_record(text, &r->arena));
	change_list_add(to, BYTES_LIT(IMPORT_USER), key, bytes_of(arena_printf(&r->arena, "%u", uid)));
	return true;
}

static void plan_script_removal(struct receiver *r, const struct copy *inbox, struct bytes name, struct change_list *to)
{
	change_list_add(to, BYTES_LIT(SCRIPTS_USER), pushed_script_key(r, name), BYTES_NONE);
	change_list_add(to, BYTES_LIT(IMPORT_USER), pushed_script_key(r, name), BYTES_NONE);
	if (is_active_script(r, inbox, name))
		plan_active_script(to, BYTES_NONE);
}

/* A script that does not compile here is kept, for its user to correct. */
static bool store_scripts(struct receiver *r, const struct copy *inbox, const struct change_list *changes)
{
	struct fault why = { 0 };
	struct bytes active;

	if (!copy_check_pushed(r, inbox) || !copy_set(r, inbox, changes))
		return false;
	active = copy_attribute(r, inbox->id, BYTES_LIT(SCRIPTS_USER), BYTES_LIT(SCRIPT_ACTIVE));
	if (active.n > 0 && scripts_find(r->backend, r->view, inbox->id, active, &r->arena, &why) == NULL)
		(void)receiver_warn(inbox->name, arena_printf(&r->arena, "the active script cannot run: %s", why.what));
	return true;
}

/* ---- as files ---- */

static struct bytes script_of_file(const struct csync_value *map)
{
	const struct bytes file = csync_get_text(map, "FILENAME");

	return bytes_ends(file, BYTES_LIT(".script")) || bytes_ends(file, BYTES_LIT(".bc"))
	               ? bytes_sub(file, 0, bytes_rfind(file, '.'))
	               : file;
}

static bool is_bytecode_file(const struct csync_value *map)
{
	return bytes_ends(csync_get_text(map, "FILENAME"), BYTES_LIT(".bc"));
}

bool receive_sieve(struct receiver *r, const struct csync_value *arg)
{
	struct change_list changes = { .arena = &r->arena };
	struct copy inbox;

	return is_bytecode_file(arg) ||
	       (copy_open_inbox(r, csync_get_text(arg, "USERID"), &inbox) &&
	        plan_pushed_script(r, &inbox, script_of_file(arg), csync_get_text(arg, "CONTENT"), 0, &changes) &&
	        store_scripts(r, &inbox, &changes));
}

bool receive_unsieve(struct receiver *r, const struct csync_value *arg)
{
	struct change_list changes = { .arena = &r->arena };
	struct copy inbox;

	if (!copy_open_inbox(r, csync_get_text(arg, "USERID"), &inbox))
		return false;
	if (inbox.is_adopted || is_bytecode_file(arg) || !was_script_pushed(r, &inbox, script_of_file(arg)))
		return true;
	plan_script_removal(r, &inbox, script_of_file(arg), &changes);
	return store_scripts(r, &inbox, &changes);
}

bool receive_activate(struct receiver *r, const struct csync_value *arg)
{
	const struct bytes name = script_of_file(arg);
	struct change_list changes = { .arena = &r->arena };
	struct copy inbox;

	if (!copy_open_inbox(r, csync_get_text(arg, "USERID"), &inbox))
		return false;
	if (copy_attribute(r, inbox.id, BYTES_LIT(SCRIPTS_USER), pushed_script_key(r, name)).n == 0)
		return receiver_refuse(r, NO_MISSING, "%.*s has no script %.*s", BYTES_FMT(inbox.name),
		                       BYTES_FMT(name));
	plan_active_script(&changes, name);
	return store_scripts(r, &inbox, &changes);
}

bool receive_unactivate(struct receiver *r, const struct csync_value *arg)
{
	struct change_list changes = { .arena = &r->arena };
	struct copy inbox;

	plan_active_script(&changes, BYTES_NONE);
	return copy_open_inbox(r, csync_get_text(arg, "USERID"), &inbox) &&
	       (inbox.is_adopted || store_scripts(r, &inbox, &changes));
}

static void say_script_file(struct receiver *r, const struct view_scripts *script, const char *ending, bool is_active)
{
	uint8_t hash[EVP_MAX_MD_SIZE] = { 0 };
	struct buffer guid = { 0 };

	(void)EVP_Digest(script->text.p, script->text.n, hash, NULL, EVP_sha1(), NULL); /* else it is sent again */
	buffer_add_hex(&guid, bytes_make(hash, GUID_SIZE));
	csync_open_map(&r->writer, "* SIEVE");
	csync_put_text(&r->writer, "FILENAME",
	               bytes_of(arena_printf(&r->arena, "%.*s%s", BYTES_FMT(script->name), ending)));
	csync_put_number(&r->writer, "LAST_UPDATE", 0);
	csync_put_text(&r->writer, "GUID", receiver_keep(r, &guid));
	csync_put_number(&r->writer, "ISACTIVE", is_active);
	csync_close(&r->writer);
	csync_end_line(&r->writer);
}

void receive_say_scripts(struct receiver *r, const struct copy *inbox)
{
	struct view_scripts it;

	if (receiver_view(r) == NULL)
		return;
	store_view_scripts(r->view, inbox->id, &it);
	while (view_scripts_next(&it)) {
		if (was_script_pushed(r, inbox, it.name)) {
			say_script_file(r, &it, ".script", false);
			say_script_file(r, &it, ".bc", it.is_active);
		}
	}
	(void)view_scripts_end(&it); /* what is left out is sent again */
}

/* ---- as a mailbox ---- */

struct bytes script_mailbox_name(struct receiver *r, const struct copy *inbox)
{
	const struct bytes sent = csync_get_text(head_of(r, inbox->id, COPY_SIEVE_HEAD), "MBOXNAME");
	const struct bytes below = sent.n > 0 ? bytes_from(sent, name_root(sent).n) : BYTES_LIT(".#sieve");

	return bytes_of(arena_printf(&r->arena, "%.*s%.*s", BYTES_FMT(inbox->name), BYTES_FMT(below)));
}

bool copy_is_of_scripts(struct receiver *r, const struct copy *c)
{
	struct bytes name = c->name;
	struct copy inbox;

	(void)names_is_deleted(name, &name, NULL);
	return c->id == 0 && copy_find(r, name_root(name), &inbox) && bytes_equal(name, script_mailbox_name(r, &inbox));
}

struct script_push {
	struct receiver *r;
	struct copy inbox;
	struct map known;                 /* UID -> name, until its record comes */
	struct change_list gone, changes; /* in this order: a new version has the name of an old one */
	size_t bytes;
};

static void list_pushed_scripts(struct script_push *p)
{
	struct view_attributes it;
	struct attribute of;
	uint64_t uid;

	if (receiver_view(p->r) == NULL)
		return;
	store_view_attributes(p->r->view, p->inbox.id, 0, BYTES_LIT(IMPORT_USER), &it);
	while (view_attributes_next(&it, &of)) {
		if (of.name.p[0] == SCRIPT_MARK && bytes_to_u64(of.value, UINT32_MAX, &uid) && uid > 0)
			(void)map_put_u64(&p->known, uid, arena_str(&p->r->arena, bytes_from(of.name, 1)));
	}
	view_attributes_end(&it);
}

static struct bytes script_of_message(struct receiver *r, struct bytes header)
{
	struct buffer name = { 0 };

	charset_decode_header(mime_field(header, "Subject"), &name);
	return bytes_trim(receiver_keep(r, &name));
}

static bool plan_script_record(struct script_push *p, const struct import_message *m)
{
	const size_t start = bytes_search(m->body, BYTES_LIT("\r\n\r\n")) + 4;
	struct bytes name = bytes_of(map_take_u64(&p->known, m->of.uid));

	if (m->is_expunged) {
		if (name.n > 0)
			plan_script_removal(p->r, &p->inbox, name, &p->gone);
		return true;
	}
	p->bytes += m->body.n;
	if (p->bytes > RECEIVER_LINE_MAX || (!m->has_body && name.n == 0))
		return receiver_refuse(p->r, NO_BAD, "%.*s: script %u was not sent, or is one too many",
		                       BYTES_FMT(p->inbox.name), m->of.uid);
	if (m->has_body) {
		name = script_of_message(p->r, bytes_sub(m->body, 0, start));
		if (!plan_pushed_script(p->r, &p->inbox, name, bytes_from(m->body, start), m->of.uid, &p->changes))
			return false;
	}
	if ((m->of.flags & IMAP_FLAG_FLAGGED) != 0)
		plan_active_script(&p->changes, name);
	else if (is_active_script(p->r, &p->inbox, name))
		plan_active_script(&p->gone, BYTES_NONE);
	return true;
}

static void plan_script_records(struct script_push *p, bool lists_all)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *name;

	list_pushed_scripts(p);
	while (p->r->code == NULL && p->r->event == CSYNC_RECORD) {
		struct import_message m;
		struct arena a = { 0 };

		if (receive_record(p->r, &a, false, &m) && plan_script_record(p, &m))
			(void)receiver_read(p->r);
		arena_fini(&a);
	}
	while (lists_all && !p->inbox.is_adopted && map_next(&p->known, &it, &key, &name))
		plan_script_removal(p->r, &p->inbox, bytes_of(name), &p->gone);
	map_fini(&p->known);
}

bool receive_script_mailbox(struct receiver *r, struct bytes name, const struct csync_value *head)
{
	struct script_push p = { .r = r, .gone.arena = &r->arena, .changes.arena = &r->arena };
	const struct csync_value *old;
	bool lists_all;

	if (names_is_deleted(name, NULL, NULL))
		return true;
	if (!names_is_user_root(name_root(name)))
		return receiver_refuse(r, NO_BAD, "%.*s: a mailbox of scripts must belong to a user", BYTES_FMT(name));
	if (!copy_find(r, name_root(name), &p.inbox) || !copy_check_pushed(r, &p.inbox))
		return false;
	old = head_of(r, p.inbox.id, COPY_SIEVE_HEAD);
	if (!bytes_equal(csync_get_text(old, "UNIQUEID"), csync_get_text(head, "UNIQUEID")))
		old = NULL;
	if (!head_follows(r, name, head, old, &lists_all))
		return false;
	plan_script_records(&p, lists_all);
	if (r->event != CSYNC_LINE)
		return receiver_refuse(r, NO_BAD, "MAILBOX takes no files");
	for (size_t i = 0; i < p.changes.count; i++)
		change_list_add(&p.gone, p.changes.at[i].user, p.changes.at[i].name, p.changes.at[i].value);
	change_note(&p.gone, COPY_SIEVE_HEAD, head_text(r, head, NULL, BYTES_NONE));
	return store_scripts(r, &p.inbox, &p.gone);
}
