/* receive_names.c - names as Cyrus sends them. They are ours, but for the place of the domain in a deleted one. */
#include "receiver_private.h"

#define UNIQUE_ID_MAX 200

/* NAME with its bytes FROM..TO in front. */
static struct bytes name_rotated(struct receiver *r, struct bytes name, size_t from, size_t to)
{
	struct buffer b = { 0 };

	buffer_add(&b, bytes_sub(name, from, to - from));
	buffer_add(&b, bytes_sub(name, 0, from));
	buffer_add(&b, bytes_from(name, to));
	return receiver_keep(r, &b);
}

struct bytes name_from_cyrus(struct receiver *r, struct bytes name)
{
	const size_t local = bytes_find(name, '!') + 1;

	return names_is_deleted(bytes_from(name, local), NULL, NULL)
	               ? name_rotated(r, name, local, local + BYTES_LIT("DELETED.").n)
	               : name;
}

struct bytes name_for_cyrus(struct receiver *r, struct bytes name)
{
	const size_t local = bytes_find(name, '!') + 1;

	return local <= name.n && names_is_deleted(name, NULL, NULL)
	               ? name_rotated(r, name, BYTES_LIT("DELETED.").n, local)
	               : name;
}

struct bytes name_of_standby(struct receiver *r, struct bytes name)
{
	return bytes_of(arena_printf(&r->arena, NAMES_STANDBY "%.*s", BYTES_FMT(name)));
}

struct bytes name_root(struct bytes name)
{
	(void)names_is_deleted(name, &name, NULL);
	for (struct bytes above = name; above.n > 0; above = names_above(above)) {
		if (names_is_user_root(above))
			return above;
	}
	return name;
}

/* Mail under a name that no client can give would be as good as lost. */
bool receive_name(struct receiver *r, struct bytes text, struct bytes *name_r)
{
	struct buffer external = { 0 }, internal = { 0 }, scratch = { 0 };
	struct fault why = { .what = "clients could not name it" };
	struct bytes name = *name_r = name_from_cyrus(r, text);
	bool ok;

	if (name.n == 0 || name.n >= NAMES_MAX)
		return receiver_refuse(r, NO_BAD, "a mailbox name has 1 to %d bytes: %.*s", NAMES_MAX - 1,
		                       BYTES_FMT(text));
	(void)names_is_deleted(name, &name, NULL);
	names_to_external(&r->names, name, &external);
	ok = names_to_internal(&r->names, buffer_bytes(&external), &internal, &why) &&
	     bytes_equal_nocase(buffer_bytes(&internal), names_decode_owner(name, &scratch));
	buffer_fini(&external);
	buffer_fini(&internal);
	buffer_fini(&scratch);
	return ok || receiver_refuse(r, "IMAP_MAILBOX_BADNAME", "%.*s: %s; rename it at the source", BYTES_FMT(text),
	                             why.what);
}

bool receive_user(struct receiver *r, struct bytes user, struct bytes *inbox_r)
{
	struct buffer inbox = { 0 };
	struct fault why;

	*inbox_r = BYTES_NONE;
	if (!names_check_user(&r->names, user, &why))
		return receiver_refuse(r, "IMAP_INVALID_USER", "user \"%.*s\": %s", BYTES_FMT(user), why.what);
	names_inbox(&r->names, user, &inbox);
	return receive_name(r, receiver_keep(r, &inbox), inbox_r);
}

/* It becomes the MAILBOXID (RFC 8474 section 7). */
bool receive_unique_id(struct receiver *r, const struct csync_value *map, struct bytes *id_r)
{
	const struct bytes id = *id_r = csync_get_text(map, "UNIQUEID");
	bool ok = id.n > 0 && id.n <= UNIQUE_ID_MAX;

	for (size_t i = 0; ok && i < id.n; i++)
		ok = ascii_is_alnum(id.p[i]) || id.p[i] == '-' || id.p[i] == '_';
	return ok || receiver_refuse(r, NO_BAD, "a UNIQUEID has 1 to %d letters, digits, '-' and '_': %.*s",
	                             UNIQUE_ID_MAX, BYTES_FMT(id));
}

struct bytes name_from_external(struct receiver *r, struct bytes text, bool has_domain)
{
	struct names names = mail_names(&r->backend->mail, BYTES_NONE, true);
	struct buffer internal = { 0 };

	names.virt = names.virt && has_domain;
	(void)names_to_internal(&names, text, &internal, NULL);
	return receiver_keep(r, &internal);
}
