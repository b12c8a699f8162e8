/* inventory_imap.c - servers differ in order, case, quoting and namespaces, so each value is brought into one form. */
#include "inventory_imap.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "imap_date.h"
#include "metadata_pattern.h"
#include "order.h"
#include "quota.h"

#define INVENTORY_WINDOW 1000 /* messages in one FETCH; no MESSAGELIMIT is lower */
#define CYRUS_ENTRIES "/vendor/cmu/cyrus-imapd/"
/* The others are computed by the server. */
#define CYRUS_SETTINGS \
	"archive delete duplicatedeliver expire news2mail noexpireuntil pop3showafter sharedseen sieve squat"

static bool inventory_offers(const struct inventory_reader *r, const char *capability)
{
	return bytes_has_word(r->capabilities, bytes_of(capability));
}

static void note_inventory_server(void *arg, uint64_t number, const struct imap_value *word)
{
	struct inventory_reader *r = arg;
	struct arena *a = &r->inventory->arena;

	(void)number;
	if (imap_value_is(word, "CAPABILITY")) {
		struct buffer all = { 0 };

		for (const struct imap_value *v = word->next; v != NULL; v = v->next)
			buffer_addf(&all, "%.*s ", BYTES_FMT(v->text));
		r->capabilities = arena_adopt(a, &all);
	} else if (imap_value_is(word, "LIST") && imap_value_text(imap_value_after(word, 2)).n == 1) {
		r->names.sep = (char)imap_value_after(word, 2)->text.p[0];
		r->names.unix_sep = r->names.sep == '/';
	} else if (imap_value_is(word, "NAMESPACE")) {
		const struct imap_value *own = imap_value_first(imap_value_first(word->next));

		r->names.alt = !r->names.is_admin && own != NULL && own->text.n == 0;
		for (size_t i = 0; i < 2; i++)
			r->other_prefixes[i] = arena_copy(a, imap_value_text(imap_value_first(
								     imap_value_first(imap_value_after(word, i + 2)))));
	}
}

/* A name that Roost does not allow stays as it is. */
static struct bytes inventory_name(struct inventory_reader *r, struct bytes external, bool *is_valid_r)
{
	struct buffer internal = { 0 };
	struct bytes name;

	*is_valid_r = names_to_internal(&r->names, external, &internal, NULL);
	name = arena_copy(&r->inventory->arena, *is_valid_r ? buffer_bytes(&internal) : external);
	buffer_fini(&internal);
	return name;
}

static bool has_list_attribute(const struct imap_value *word, const char *attribute)
{
	const struct imap_value *v = imap_value_first(word->next);

	while (v != NULL && !imap_value_is(v, attribute))
		v = v->next;
	return v != NULL;
}

/* For names without an internal form. */
static bool seems_in_tree(const struct inventory_reader *r, struct bytes external)
{
	struct buffer top = { 0 };
	bool is;

	if (r->names.alt && names_is_user_root(r->root))
		return !bytes_starts(external, r->other_prefixes[0]) && !bytes_starts(external, r->other_prefixes[1]);
	names_to_external(&r->names, r->root, &top);
	buffer_add_u8(&top, (uint8_t)r->names.sep);
	is = bytes_starts(external, buffer_bytes(&top));
	buffer_fini(&top);
	return is;
}

static void note_inventory_folder(void *arg, uint64_t number, const struct imap_value *word)
{
	struct inventory_reader *r = arg;
	const struct bytes external = imap_value_text(imap_value_after(word, 3));
	struct bytes name;
	bool is_valid;

	(void)number;
	if (!imap_value_is(word, "LIST") || has_list_attribute(word, "\\Noselect") ||
	    has_list_attribute(word, "\\NonExistent"))
		return;
	name = inventory_name(r, external, &is_valid);
	if (is_valid ? !names_is_in_tree(name, r->root) : !seems_in_tree(r, external))
		return;
	r->folders = arena_grow(&r->inventory->arena, r->folders, r->folder_count, &r->folder_cap, sizeof(*r->folders));
	r->folders[r->folder_count++] = (struct inventory_folder){ arena_copy(&r->inventory->arena, external), name };
}

static void note_inventory_subscription(void *arg, uint64_t number, const struct imap_value *word)
{
	struct inventory_reader *r = arg;
	bool is_valid;

	(void)number;
	if (imap_value_is(word, "LIST") && has_list_attribute(word, "\\Subscribed"))
		inventory_add(r->inventory, r->root, "subscription",
		              inventory_name(r, imap_value_text(imap_value_after(word, 3)), &is_valid),
		              &(struct buffer){ 0 });
}

/* ---- annotations ---- */

static void add_inventory_annotation(struct buffer *fields, const char *scope, struct bytes entry,
                                     const struct imap_value *value)
{
	struct buffer name = { 0 };
	struct bytes vendor;

	if (value == NULL || value->kind != IMAP_VALUE_TEXT || value->text.n == 0)
		return;
	buffer_addf(&name, "%s%.*s", scope, BYTES_FMT(entry));
	bytes_lower(name.p, buffer_bytes(&name));
	vendor = bytes_from(buffer_bytes(&name), bytes_search(buffer_bytes(&name), BYTES_LIT(CYRUS_ENTRIES)));
	if (vendor.n == 0 ||
	    (bytes_has_word(BYTES_LIT(CYRUS_SETTINGS), bytes_from(vendor, BYTES_LIT(CYRUS_ENTRIES).n)) &&
	     !imap_value_is(value, "false")))
		inventory_field(fields, "", buffer_bytes(&name), value->text);
	buffer_fini(&name);
}

/* ENTRY is followed by its attributes, as in RFC 5257 and in Cyrus 2.4's GETANNOTATION. */
static void add_inventory_attributes(struct buffer *fields, const struct imap_value *entry)
{
	add_inventory_annotation(fields, "/shared", entry->text, imap_value_get(entry->next, "value.shared"));
	add_inventory_annotation(fields, "/private", entry->text, imap_value_get(entry->next, "value.priv"));
}

/* ---- messages ---- */

/* An administrator's \Seen is left out: the two sides have different administrators. */
static void add_inventory_flags(struct buffer *fields, const struct imap_value *list, bool is_admin)
{
	struct arena a = { 0 };
	struct bytes *flags = arena_array(&a, list->count + 1, sizeof(*flags));
	struct buffer text = { 0 };
	size_t count = 0;

	for (const struct imap_value *v = list->first; v != NULL; v = v->next) {
		uint8_t *lower = arena_alloc(&a, v->text.n + 1);

		bytes_lower(lower, v->text);
		if (!imap_value_is(v, "\\Recent") && !(is_admin && imap_value_is(v, "\\Seen")))
			flags[count++] = bytes_make(lower, v->text.n);
	}
	qsort(flags, count, sizeof(*flags), order_bytes);
	for (size_t i = 0; i < count; i++)
		buffer_addf(&text, "%s%.*s", i > 0 ? " " : "", BYTES_FMT(flags[i]));
	inventory_field(fields, "flags", BYTES_NONE, buffer_bytes(&text));
	buffer_fini(&text);
	arena_fini(&a);
}

static void add_inventory_date(struct buffer *fields, struct bytes text)
{
	struct buffer utc = { 0 };
	int64_t date;

	if (imap_datetime_parse(text, &date)) {
		imap_datetime_write(&utc, date);
		text = bytes_sub(buffer_bytes(&utc), 1, utc.n - 2);
	}
	inventory_field(fields, "date", BYTES_NONE, text);
	buffer_fini(&utc);
}

static void add_inventory_id(struct buffer *fields, const struct imap_value *list, const char *name)
{
	const struct imap_value *id = imap_value_first(imap_value_get(list, name));

	if (id != NULL && id->kind == IMAP_VALUE_TEXT)
		inventory_field(fields, name, BYTES_NONE, id->text);
}

/* A response without the size only reports another session's change. */
static void note_inventory_message(void *arg, uint64_t number, const struct imap_value *word)
{
	struct inventory_reader *r = arg;
	const struct imap_value *items = word->next, *size = imap_value_get(items, "RFC822.SIZE"),
				*flags = imap_value_get(items, "FLAGS");
	struct buffer fields = { 0 };

	(void)number;
	if (!imap_value_is(word, "FETCH") || size == NULL || flags == NULL)
		return;
	inventory_field(&fields, "size", BYTES_NONE, size->text);
	add_inventory_flags(&fields, flags, r->names.is_admin);
	add_inventory_date(&fields, imap_value_text(imap_value_get(items, "INTERNALDATE")));
	add_inventory_id(&fields, items, "MODSEQ");
	add_inventory_id(&fields, items, "EMAILID");
	add_inventory_id(&fields, items, "THREADID");
	for (const struct imap_value *v = imap_value_first(imap_value_get(items, "ANNOTATION")); v != NULL;
	     v = imap_value_after(v, 2))
		add_inventory_attributes(&fields, v);
	inventory_add(r->inventory, r->folder->internal, "UID", imap_value_text(imap_value_get(items, "UID")), &fields);
	r->fetched++;
}

static bool read_inventory_messages(struct inventory_reader *r, struct fault *why)
{
	for (uint64_t done = 0; done < r->exists; done += INVENTORY_WINDOW) {
		import_link_begin(r->link, "FETCH %llu:%llu (UID FLAGS INTERNALDATE RFC822.SIZE%s%s%s)",
		                  (unsigned long long)done + 1,
		                  (unsigned long long)(r->exists - done > INVENTORY_WINDOW ? done + INVENTORY_WINDOW
		                                                                           : r->exists),
		                  inventory_offers(r, "CONDSTORE") ? " MODSEQ" : "",
		                  inventory_offers(r, "OBJECTID") ? " EMAILID THREADID" : "",
		                  inventory_offers(r, "ANNOTATE-EXPERIMENT-1")
		                          ? " ANNOTATION (/* (value.priv value.shared))"
		                          : "");
		if (!import_link_run(r->link, note_inventory_message, r, why))
			return false;
	}
	r->message_count += r->fetched;
	return r->fetched == r->exists ||
	       fault_set(why, FAULT_CLIENT, "messages were expunged while the folder was read");
}

/* ---- folders ---- */

/* The letters c and d only stand for others (RFC 4314 section 2.1.1). */
static void add_inventory_rights(struct inventory_reader *r, struct bytes who, struct bytes letters)
{
	struct buffer sorted = { 0 };

	acl_rights_write(&sorted, acl_rights_foreign(r->names.config, letters, bytes_starts(who, BYTES_LIT("-"))));
	if (sorted.n > 0)
		inventory_field(&r->fields, "rights of ", who, buffer_bytes(&sorted));
	buffer_fini(&sorted);
}

static struct bytes standard_resource_name(const struct imap_value *resource)
{
	for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++) {
		if (imap_value_is(resource, quota_cyrus_names[i]))
			return bytes_of(quota_resource_names[i]);
	}
	return resource->text;
}

/* Limits are listed with the folder that is their root. */
static void add_inventory_quota(struct inventory_reader *r, const struct imap_value *root)
{
	bool is_valid;

	if (root == NULL || (!bytes_equal(inventory_name(r, root->text, &is_valid), r->folder->internal) &&
	                     !bytes_equal(root->text, r->folder->internal)))
		return;
	for (const struct imap_value *v = imap_value_first(root->next); v != NULL; v = imap_value_after(v, 3))
		inventory_field(&r->fields, "quota ", standard_resource_name(v),
		                imap_value_text(imap_value_after(v, 2)));
}

static void note_inventory_setting(void *arg, uint64_t number, const struct imap_value *word)
{
	struct inventory_reader *r = arg;
	const struct imap_value *code = imap_value_first(word->next), *v = imap_value_after(word, 2);

	if (imap_value_is(word, "EXISTS")) {
		r->exists = number;
	} else if (imap_value_is(word, "OK") && (imap_value_is(code, "UIDVALIDITY") || imap_value_is(code, "UIDNEXT") ||
	                                         imap_value_is(code, "HIGHESTMODSEQ"))) {
		inventory_field(&r->fields, "", code->text, imap_value_text(code->next));
	} else if (imap_value_is(word, "OK")) {
		add_inventory_id(&r->fields, word->next, "MAILBOXID");
	} else if (imap_value_is(word, "QUOTA")) {
		add_inventory_quota(r, word->next);
	} else if (imap_value_is(word, "ACL")) {
		for (; v != NULL; v = imap_value_after(v, 2))
			add_inventory_rights(r, v->text, imap_value_text(v->next));
	} else if (metadata_has_wildcard(r->folder->external) &&
	           !bytes_equal(imap_value_text(word->next), r->folder->external)) {
		/* The name was taken for a pattern, and this response is about another folder. */
	} else if (imap_value_is(word, "METADATA")) {
		for (v = imap_value_first(v); v != NULL; v = imap_value_after(v, 2))
			add_inventory_annotation(&r->fields, "", v->text, v->next);
	} else if (imap_value_is(word, "ANNOTATION") && v != NULL) {
		add_inventory_attributes(&r->fields, v);
	}
}

static void note_inventory_refusal(struct inventory_reader *r, const char *what, const struct fault *why)
{
	const char *text = arena_printf(&r->inventory->arena, "%s: %.150s", what, why->what);

	inventory_field(&r->fields, INVENTORY_UNREAD, BYTES_NONE, bytes_of(text));
}

/* Send BEFORE, the folder's name and AFTER. WHAT names the subject in a refusal. */
static bool ask_inventory_folder(struct inventory_reader *r, const char *what, const char *before, const char *after,
                                 struct fault *why)
{
	if (r->link->asker == NULL)
		return false;
	import_link_begin(r->link, "%s", before);
	import_link_add(r->link, r->folder->external);
	buffer_add_str(&r->link->command, after);
	if (import_link_run(r->link, note_inventory_setting, r, why))
		return true;
	note_inventory_refusal(r, what, why);
	return false;
}

static void read_inventory_folder(struct inventory_reader *r, struct fault *why)
{
	r->exists = r->fetched = 0;
	if (ask_inventory_folder(r, "messages", "EXAMINE", "", why) && !read_inventory_messages(r, why))
		note_inventory_refusal(r, "messages", why);
	(void)ask_inventory_folder(r, "rights", "GETACL", "", why);
	(void)ask_inventory_folder(r, "quota", "GETQUOTAROOT", "", why);
	if (inventory_offers(r, "METADATA"))
		(void)ask_inventory_folder(r, "annotations", "GETMETADATA (DEPTH infinity)", " (/shared /private)",
		                           why);
	else
		(void)ask_inventory_folder(r, "annotations", "GETANNOTATION",
		                           " \"*\" (\"value.shared\" \"value.priv\")", why);
	inventory_add(r->inventory, r->folder->internal, NULL, BYTES_NONE, &r->fields);
}

static bool ask_inventory_server(struct inventory_reader *r, const char *command, import_answer_fn *answered,
                                 struct fault *why)
{
	import_link_begin(r->link, "%s", command);
	return import_link_run(r->link, answered, r, why);
}

bool inventory_read_imap(struct inventory_reader *r, struct fault *why)
{
	if (!ask_inventory_server(r, "CAPABILITY", note_inventory_server, why) ||
	    !ask_inventory_server(r, "LIST \"\" \"\"", note_inventory_server, why) ||
	    !ask_inventory_server(r, "NAMESPACE", note_inventory_server, why) ||
	    !ask_inventory_server(r, "LIST \"\" \"*\"", note_inventory_folder, why) ||
	    (names_is_user_root(r->root) &&
	     !ask_inventory_server(r, "LIST (SUBSCRIBED) \"\" \"*\"", note_inventory_subscription, why)))
		return false;
	for (size_t i = 0; i < r->folder_count && r->link->asker != NULL; i++) {
		r->folder = &r->folders[i];
		read_inventory_folder(r, why);
	}
	return r->link->asker != NULL;
}
