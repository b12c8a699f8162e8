/* import_record.c - the facts of an import are members of the account's record, so they follow a rename, are in the
 * backups, and never pass to the next user of the name. */
#include "import_record.h"

#include "account_ending.h"

#define SWITCHED_MEMBER "switched"
#define LEFT_MAIL_MEMBER "left_mail"
#define SOURCE_LOCK_MEMBER "source_lock"
#define LOGIN_FILE_MEMBER "login_file"
#define OLD_NAME_MEMBER "imported_as"
#define LINE_REMOVED_MEMBER "line_removed"
#define OTHER_PASSWORD_MEMBER "other_password"
#define ACCEPTED_DELETION_MEMBER "accepted_deletion"

bool import_record_is_switched(struct registry_txn *t, const char *account_id)
{
	struct account a;

	return account_by_id(t, bytes_of(account_id), &a) && import_record_has_switch(&a);
}

bool import_record_has_switch(const struct account *a)
{
	return json_get_flag(a->record, SWITCHED_MEMBER);
}

const char *import_record_old_name(const struct account *a)
{
	return json_get_text(a->record, OLD_NAME_MEMBER);
}

/* The switch of an earlier release leaves the time in the record. */
int64_t import_record_source_since(const struct account *a)
{
	if (import_record_has_switch(a))
		return 0;
	return (int64_t)json_get_number(a->record, IMPORT_SOURCE_TAG);
}

bool import_record_has_left_mail(const struct account *a)
{
	return json_get_flag(a->record, LEFT_MAIL_MEMBER);
}

/* The member holds the mark that the disabling has raised. An administrator's `disable` or `lock` raises that mark
 * again, also with an earlier release, and so makes the disabling their own. */
bool import_record_is_locked_by_source(const struct account *a)
{
	const uint64_t mark = json_get_number(a->record, SOURCE_LOCK_MEMBER);

	if (mark == 0 || !json_get_flag(a->record, "disabled"))
		return false;
	return mark == account_ending_mark(a, ENDS_SUBSCRIPTIONS);
}

uint64_t import_record_login_file(const struct account *a)
{
	return json_get_number(a->record, LOGIN_FILE_MEMBER);
}

bool import_record_was_line_removed(const struct account *a)
{
	return json_get_flag(a->record, LINE_REMOVED_MEMBER);
}

bool import_record_has_other_password(const struct account *a)
{
	return json_get_flag(a->record, OTHER_PASSWORD_MEMBER);
}

uint64_t import_record_accepted_deletion(const struct account *a)
{
	return json_get_number(a->record, ACCEPTED_DELETION_MEMBER);
}

bool import_record_has_trace(const struct account *a)
{
	static const char *const members[] = { SWITCHED_MEMBER, LOGIN_FILE_MEMBER,   SOURCE_LOCK_MEMBER,
		                               OLD_NAME_MEMBER, LINE_REMOVED_MEMBER, ACCEPTED_DELETION_MEMBER };

	for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
		if (json_object_get(a->record, members[i]) != NULL)
			return true;
	}
	return false;
}

void import_record_set_switched(struct registry_txn *t, const struct account *a, bool is_switched)
{
	registry_set_flag(account_edit(t, a), SWITCHED_MEMBER, is_switched);
	import_record_set_source_since(t, a, 0);
	import_record_set_left_mail(t, a, false);
}

void import_record_set_source_since(struct registry_txn *t, const struct account *a, int64_t since_s)
{
	registry_set_number(account_edit(t, a), IMPORT_SOURCE_TAG, (uint64_t)since_s);
}

void import_record_set_left_mail(struct registry_txn *t, const struct account *a, bool has_left_mail)
{
	registry_set_flag(account_edit(t, a), LEFT_MAIL_MEMBER, has_left_mail);
}

void import_record_set_locked_by_source(struct registry_txn *t, const struct account *a, bool is_locked)
{
	json_t *record = account_edit(t, a);
	const struct account edited = { .record = record };

	registry_set_number(record, SOURCE_LOCK_MEMBER,
	                    is_locked ? account_ending_mark(&edited, ENDS_SUBSCRIPTIONS) : 0);
}

void import_record_set_login_file(struct registry_txn *t, const struct account *a, uint64_t file)
{
	registry_set_number(account_edit(t, a), LOGIN_FILE_MEMBER, file);
}

void import_record_set_old_name(struct registry_txn *t, const struct account *a, const char *name)
{
	registry_set_text(account_edit(t, a), OLD_NAME_MEMBER, bytes_of(name));
}

/* Most lines change nothing, and must not cause a write. */
void import_record_set_line(struct registry_txn *t, const struct account *a, bool was_removed, bool has_other_password)
{
	const json_t *record = registry_get(t, ACCOUNT_RECORDS, bytes_of(a->id));

	if (json_get_flag(record, LINE_REMOVED_MEMBER) == was_removed &&
	    json_get_flag(record, OTHER_PASSWORD_MEMBER) == has_other_password)
		return;
	registry_set_flag(account_edit(t, a), LINE_REMOVED_MEMBER, was_removed);
	registry_set_flag(account_edit(t, a), OTHER_PASSWORD_MEMBER, has_other_password);
}

void import_record_set_accepted_deletion(struct registry_txn *t, const struct account *a, uint64_t deletion)
{
	registry_set_number(account_edit(t, a), ACCEPTED_DELETION_MEMBER, deletion);
}
