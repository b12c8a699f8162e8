/* login_leavers.c - a name may have passed to another person if its user was deleted in Roost, or if their line was
 * removed from the file. The same password proves that it has not. */
#include "login_leavers.h"

#include "account_login.h"
#include "change.h"
#include "domain.h"
#include "import_record.h"
#include "names.h"
#include "registry_secrets.h"

static bool note_deleted_inbox(void *inboxes, const struct change *c)
{
	(void)map_put(inboxes, bytes_of(c->mailbox), inboxes);
	return true;
}

static void find_leaver_of_line(struct file_login *l, struct registry_txn *t, const struct map *deleted)
{
	const struct config *config = l->file->config;
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer name = { 0 }, inbox = { 0 };
	struct account a;

	domain_spell_user(config, l->name, &name);
	names_inbox(&names, buffer_bytes(&name), &inbox);
	l->leaver = (struct import_leaver){ 0 };
	if (map_get(deleted, buffer_bytes(&inbox)) != NULL || change_last_forgotten_of(t, buffer_bytes(&inbox)) != 0) {
		const bool exists = login_account_find(t, config, l->name, &a);

		l->leaver = import_leaver_find(t, buffer_bytes(&inbox), exists ? &a : NULL, LEAVER_ALSO_FORGOTTEN);
	}
	buffer_fini(&name);
	buffer_fini(&inbox);
}

/* One listing spares a round trip for each line. */
static bool find_leavers_of_file(void *arg, struct registry_txn *t, struct fault *why)
{
	struct login_file *f = arg;
	struct map deleted = { 0 };

	change_each_of_kind(t, CHANGE_DELETE, 0, note_deleted_inbox, &deleted);
	if (deleted.n == 0 && change_last_forgotten(t) == 0)
		return !registry_has_failed(t, why);
	for (size_t i = 0; i < f->count; i++) {
		if (f->logins[i]->outcome == LOGIN_PENDING && !f->logins[i]->is_of_users_file)
			find_leaver_of_line(f->logins[i], t, &deleted);
	}
	map_fini(&deleted);
	return !registry_has_failed(t, why);
}

bool login_leavers_find(struct login_file *f, struct registry_remote *r, struct fault *why)
{
	return registry_remote_run(r, find_leavers_of_file, f, why);
}

static bool proves_same_person(const struct file_login *l, struct registry_txn *t, const struct account *a)
{
	const char *stored = account_login_hash(t, a);

	return stored[0] != '\0' && login_file_has_password(l, bytes_of(registry_plain(t, stored)));
}

enum file_login_outcome login_leavers_judge(const struct file_login *l, struct registry_txn *t, const struct account *a)
{
	if (l->is_accepted || l->is_of_users_file)
		return LOGIN_PENDING;
	if (a == NULL)
		return l->leaver.verdict == LEAVER_GONE ? LOGIN_DELETED : LOGIN_PENDING;
	if (import_record_was_line_removed(a) && !import_record_has_switch(a))
		return proves_same_person(l, t, a) ? LOGIN_PENDING : LOGIN_RETURNED;
	if (l->leaver.verdict == LEAVER_SUCCEEDED && import_record_login_file(a) == 0)
		return proves_same_person(l, t, a) ? LOGIN_PENDING : LOGIN_SUCCEEDED;
	return LOGIN_PENDING;
}
