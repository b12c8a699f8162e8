/* annotation.c - looked up one by one where entries are named, walked where they are matched: a message has few. */
#include "annotation.h"

#include "metadata_pattern.h"
#include "selected.h"
#include "imap_writer.h"
#include "list_pattern.h"
#include "map.h"

static const struct {
	unsigned attribute;
	const char *name;
	bool is_shared, is_size;
} attributes[] = {
	{ ANNOTATION_VALUE_PRIV, "value.priv", false, false },
	{ ANNOTATION_VALUE_SHARED, "value.shared", true, false },
	{ ANNOTATION_SIZE_PRIV, "size.priv", false, true },
	{ ANNOTATION_SIZE_SHARED, "size.shared", true, true },
};

static struct bytes user_of(const struct session *s, bool is_shared)
{
	return is_shared ? BYTES_NONE : bytes_of(s->identity.user);
}

static bool wants(const struct fetch_item *item, bool is_shared)
{
	return (item->attributes & (is_shared ? ANNOTATION_VALUE_SHARED | ANNOTATION_SIZE_SHARED
	                                      : ANNOTATION_VALUE_PRIV | ANNOTATION_SIZE_PRIV)) != 0;
}

/* Its value; p is NULL: it has none. Lent by the view. */
static struct bytes value_of(struct session *s, struct store_view *v, mailbox_id_t mailbox, uint32_t uid,
                             struct bytes entry, bool is_shared)
{
	const struct attribute of = { .uid = uid, .user = user_of(s, is_shared), .name = entry };
	struct bytes value;

	if (store_view_attribute(v, mailbox, &of, &value, NULL) != STORE_OK)
		return BYTES_NONE;
	return value.n == 0 ? BYTES_LIT("") : value;
}

struct writing {
	struct session *s;
	struct store_view *v;
	mailbox_id_t mailbox;
	uint32_t uid;
	const struct fetch_item *item;
	struct buffer *to;
	bool names_only;
	struct map told; /* entries */
};

static void write_entry(struct writing *w, struct bytes entry)
{
	const char *before = " (";

	if (map_get(&w->told, entry) != NULL)
		return;
	buffer_add_str(w->to, w->told.n == 0 ? "ANNOTATION (" : " ");
	(void)map_put(&w->told, entry, w);
	imap_write_astring(w->to, entry, false);
	if (w->names_only)
		return;
	for (size_t i = 0; i < sizeof(attributes) / sizeof(attributes[0]); i++) {
		struct bytes value;

		if ((w->item->attributes & attributes[i].attribute) == 0)
			continue;
		value = value_of(w->s, w->v, w->mailbox, w->uid, entry, attributes[i].is_shared);
		buffer_add_str(w->to, before);
		buffer_add_str(w->to, attributes[i].name);
		if (attributes[i].is_size) {
			buffer_addf(w->to, " \"%zu\"", value.n);
		} else {
			buffer_add_u8(w->to, ' ');
			imap_write_nstring8(w->to, value);
		}
		before = " ";
	}
	buffer_add_u8(w->to, ')');
}

static void write_matching(struct writing *w, struct bytes pattern, bool is_shared)
{
	struct view_attributes it;
	struct attribute of;

	store_view_attributes(w->v, w->mailbox, w->uid, user_of(w->s, is_shared), &it);
	while (view_attributes_next(&it, &of)) {
		if (list_match(pattern, of.name, '/'))
			write_entry(w, of.name);
	}
	view_attributes_end(&it);
}

static bool write_all(struct writing *w)
{
	const struct fetch_item *item = w->item;
	bool has;

	for (size_t i = 0; i < item->field_count; i++) {
		if (!metadata_has_wildcard(item->fields[i])) {
			write_entry(w, item->fields[i]);
			continue;
		}
		for (int shared = 0; shared < 2; shared++) {
			if (wants(item, shared != 0))
				write_matching(w, item->fields[i], shared != 0);
		}
	}
	has = w->told.n > 0;
	if (has)
		buffer_add_u8(w->to, ')');
	map_fini(&w->told);
	return has;
}

bool annotation_write(struct session *s, struct store_view *v, mailbox_id_t mailbox, uint32_t uid,
                      const struct fetch_item *item, struct buffer *to)
{
	struct writing w = { .s = s, .v = v, .mailbox = mailbox, .uid = uid, .item = item, .to = to };

	return write_all(&w);
}

void annotation_tell(struct session *s, struct store_view *v, uint32_t number, const struct message *msg)
{
	struct bytes all = BYTES_LIT("*");
	const struct fetch_item item = { .type = FETCH_ANNOTATION,
		                         .fields = &all,
		                         .field_count = 1,
		                         .attributes = ANNOTATION_VALUE_PRIV | ANNOTATION_VALUE_SHARED };
	struct buffer line = { 0 }, is = { 0 };
	struct writing w = { .s = s,
		             .v = v,
		             .mailbox = s->selected->id,
		             .uid = msg->uid,
		             .item = &item,
		             .to = &is,
		             .names_only = true };

	if (write_all(&w)) {
		if ((s->features & IMAP_F_UIDONLY) != 0)
			buffer_addf(&line, "* %u UIDFETCH (", msg->uid);
		else
			buffer_addf(&line, "* %u FETCH (UID %u ", number, msg->uid);
		if ((s->features & IMAP_F_CONDSTORE) != 0)
			buffer_addf(&line, "MODSEQ (%llu) ", (unsigned long long)msg->modseq);
		buffer_add(&line, buffer_bytes(&is));
		buffer_add_str(&line, ")\r\n");
		session_write(s, buffer_bytes(&line));
	} else if ((s->features & IMAP_F_CONDSTORE) != 0) {
		selected_write_fetch_modseq(s, number, msg); /* it has none any more */
	}
	buffer_fini(&line);
	buffer_fini(&is);
}

struct mail_annotation *annotation_list(const struct annotation *at, size_t count, struct arena *a)
{
	struct mail_annotation *list = count > 0 ? arena_array(a, count, sizeof(*list)) : NULL;

	for (size_t i = 0; i < count; i++)
		list[i] = (struct mail_annotation){ arena_copy(a, at[i].entry), at[i].is_shared,
			                            at[i].value.n > 0       ? arena_copy(a, at[i].value)
			                            : at[i].value.p != NULL ? BYTES_LIT("")
			                                                    : BYTES_NONE };
	return list;
}

bool annotation_lacks_part(const struct fetch_item *item, struct bytes structure)
{
	for (size_t i = 0; i < item->field_count; i++) {
		const struct bytes part = bytes_from(item->fields[i], 1);

		if (!metadata_has_wildcard(bytes_sub(part, 0, bytes_find(part, '/'))) &&
		    !mail_annotation_has_part(item->fields[i], structure))
			return true;
	}
	return false;
}
