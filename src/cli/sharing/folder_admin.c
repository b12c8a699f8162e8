/* folder_admin.c - lists come from the directory, so they are complete while a server is down. */
#include "folder_admin.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "cluster.h"
#include "imap_admin.h"
#include "imap_value.h"
#include "imap_writer.h"
#include "location.h"
#include "order.h"

static void close_folder_admin(void *arg)
{
	struct folder_admin *f = arg;

	imap_client_free(&f->imap);
	buffer_fini(&f->acl);
}

struct folder_admin *folder_admin_new(const struct args *a)
{
	struct folder_admin *f = arena_alloc(a->arena, sizeof(*f));

	*f = (struct folder_admin){ .args = a, .arena = a->arena };
	arena_on_free(a->arena, close_folder_admin, f);
	return f;
}

bool folder_parse(struct folder_admin *f, const char *typed, struct bytes *name_r, struct fault *why)
{
	const char *owner = args_text(f->args, "--user");
	struct buffer user = { 0 }, name = { 0 };
	struct names names;
	bool ok;

	ok = owner == NULL || cluster_spell_user(f->args->config, bytes_of(owner), &user, why);
	names = names_of(f->args->config, buffer_bytes(&user), owner == NULL);
	names.alt = owner != NULL;
	names.omits_own_domain = true;
	names.is_utf8 = true;
	ok = ok && (owner == NULL || names_check_user(&names, names.user, why)) &&
	     (names_to_internal(&names, bytes_of(typed), &name, why) || fault_context(why, "%s", typed));
	*name_r = arena_adopt(f->arena, &name);
	buffer_fini(&user);
	return ok;
}

static const char *external_name(struct folder_admin *f, struct bytes name, bool is_utf8)
{
	struct names names = names_of(f->args->config, BYTES_NONE, true);
	struct buffer external = { 0 };

	names.is_utf8 = is_utf8;
	names_to_external(&names, name, &external);
	return arena_adopt_str(f->arena, &external);
}

const char *folder_display(struct folder_admin *f, struct bytes name)
{
	return external_name(f, name, true);
}

const char *folder_letters(struct folder_admin *f, acl_rights_t rights)
{
	struct buffer letters = { 0 };

	acl_rights_write(&letters, rights);
	return arena_adopt_str(f->arena, &letters);
}

const char *folder_quote(struct folder_admin *f, struct bytes text)
{
	struct buffer quoted = { 0 };

	imap_write_astring(&quoted, text, true);
	return arena_adopt_str(f->arena, &quoted);
}

const char *folder_argument(struct folder_admin *f, struct bytes name)
{
	return folder_quote(f, bytes_of(external_name(f, name, false)));
}

struct folder_search {
	struct arena *arena;
	folder_filter_fn *filter;
	void *arg;
	struct folder_list *list;
};

static void note_folder(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct folder_search *s = arg;
	struct folder_list *l = s->list;

	if (!is_active || !s->filter(s->arg, name, acl))
		return;
	l->at = arena_grow(s->arena, l->at, l->count, &l->cap, sizeof(*l->at));
	l->at[l->count++] = (struct folder){ arena_copy(s->arena, name),
		                             arena_copy(s->arena, location_of(location).server),
		                             arena_copy(s->arena, acl) };
}

bool folder_find(struct folder_admin *f, struct cluster_page *page, folder_filter_fn *filter, void *arg,
                 struct folder_list *list_r, struct fault *why)
{
	struct folder_search s = { f->arena, filter, arg, list_r };

	*list_r = (struct folder_list){ 0 };
	page->arena = f->arena;
	if (!cluster_list_page(f->args->config, page, note_folder, &s, why))
		return false;
	if (list_r->count > 1)
		qsort(list_r->at, list_r->count, sizeof(*list_r->at), order_bytes);
	if (page->limit > 0 && list_r->count > page->limit) {
		list_r->count = page->limit;
		page->from = list_r->at[page->limit].name;
	}
	return true;
}

static bool is_in_tree(void *root, struct bytes name, struct bytes acl)
{
	return mailbox_is_mail(acl) && names_is_in_tree(name, *(struct bytes *)root);
}

bool folder_find_tree(struct folder_admin *f, struct bytes root, struct folder_list *list_r, struct fault *why)
{
	return folder_find(f, &(struct cluster_page){ .prefix = root }, is_in_tree, &root, list_r, why) &&
	       (list_r->count > 0 || (cluster_confirm_absence(f->args->config, root, why) &&
	                              fault_set(why, FAULT_CLIENT, "there is no folder %s", folder_display(f, root))));
}

/* With another separator, a name would mean another folder. */
static bool connect_to_frontend(struct folder_admin *f, struct fault *why)
{
	char separator = names_of(f->args->config, BYTES_NONE, true).sep;
	struct cluster c;

	if (cluster_read(f->args->config, &c, why))
		f->imap = imap_admin_at_frontend(f->args->config, &c, &separator, why);
	cluster_fini(&c);
	return f->imap != NULL;
}

/* Append the entries of an untagged ACL response in the form of acl.h. */
static void read_acl_response(void *arg, const struct imap_value *word)
{
	struct folder_admin *f = arg;

	if (!imap_value_is(word, "ACL"))
		return;
	for (const struct imap_value *v = imap_value_after(word, 2); v != NULL && v->next != NULL; v = v->next->next)
		buffer_addf(&f->acl, "%.*s\t%.*s\t", BYTES_FMT(v->text), BYTES_FMT(v->next->text));
}

static enum fault_kind kind_of_refusal(struct bytes code, enum fault_kind otherwise)
{
	return bytes_has_word(BYTES_LIT("ALREADYEXISTS OVERQUOTA LIMIT"), code) ? FAULT_LIMIT : otherwise;
}

bool folder_query(struct folder_admin *f, const char *verb, struct bytes name, const char *rest, imap_values_fn *fn,
                  void *arg, struct fault *why)
{
	const char *command = arena_printf(f->arena, "%s %s%s%s", verb, folder_argument(f, name),
	                                   rest != NULL ? " " : "", rest != NULL ? rest : "");

	if (f->imap == NULL && !connect_to_frontend(f, why))
		return false;
	if (imap_client_query(f->imap, bytes_of(command), fn, arg, why))
		return true;
	if (imap_client_is_done(f->imap))
		(void)fault_set(why, kind_of_refusal(f->imap->response.code, why->kind), "%.*s",
		                BYTES_FMT(f->imap->response.text));
	return fault_context(why, "%s", folder_display(f, name));
}

bool folder_run(struct folder_admin *f, const char *verb, struct bytes name, const char *rest, struct fault *why)
{
	return folder_query(f, verb, name, rest, NULL, NULL, why);
}

bool folder_set_rights(struct folder_admin *f, struct bytes name, const char *identifier, acl_rights_t rights,
                       struct fault *why)
{
	const char *who = folder_quote(f, bytes_of(identifier));

	if (rights == 0)
		return folder_run(f, "DELETEACL", name, who, why);
	return folder_run(f, "SETACL", name, arena_printf(f->arena, "%s %s", who, folder_letters(f, rights)), why);
}

bool folder_get_acl(struct folder_admin *f, struct bytes name, struct fault *why)
{
	buffer_clear(&f->acl);
	return folder_query(f, "GETACL", name, NULL, read_acl_response, f, why);
}
