/* import_user.c - one user: INBOX, the other folders, views, folders that are gone, settings. A folder that fails is
 * reported and the others continue. If the backend is lost, the user is begun again at its next master. */
#include <poll.h>
#include <string.h>

#include "import_private.h"

#include "cmd_user.h"
#include "user_logins.h"

#define USER_ATTEMPTS 6 /* the pauses between them double, and add up to 15 s */
#define FIRST_PAUSE_MS 500

typedef bool import_work_fn(struct import_user *u);

bool import_mirrors(const struct import_user *u)
{
	return u->job->mirrors && !u->is_switched;
}

bool import_keeps(const struct import_user *u)
{
	return u->job->keeps || u->is_switched;
}

bool import_has_lost_backend(const struct import_user *u)
{
	return u->own.asker == NULL || u->admin.asker == NULL || import_link_said(&u->own, "UNAVAILABLE") ||
	       import_link_said(&u->admin, "UNAVAILABLE");
}

static bool import_folders_of_kind(struct import_user *u, enum import_kind kind)
{
	for (struct import_folder *f = u->folders; f < u->folders + u->folder_count; f++) {
		if (f->kind != kind)
			continue;
		if (!u->job->source->open(u))
			return false;
		if (u->is_checking ? import_check_folder(u, f) : import_pass_run(u, f))
			continue;
		if (import_has_lost_backend(u) || u->silences > 0 || u->has_given_up ||
		    (!u->folders[0].is_here && !u->is_checking))
			return fault_context(&u->why, "%s", f->shown);
		import_problem(u, f);
	}
	return true;
}

/* A renamed folder is a new one and one that is gone, so this waits until all else has arrived. Files without any known
 * message may be an empty mount point. If they hold other mail, the gone folders are forgotten but stay here. */
static bool may_retire(struct import_user *u)
{
	if (u->job->source->has_keys && !u->has_mail) {
		import_note(u, NULL, "the source holds no mail, so the folders that are missing there are kept here");
		u->has_subscriptions = false;
		return false;
	}
	u->is_reset |= u->job->source->has_keys && !u->has_known_mail;
	return u->counts[IMPORT_PROBLEMS] == 0 || u->is_reset;
}

/* A switched user's ledgers stay. Without them, a folder that returns would bring back the mail that the user has moved
 * or deleted in Roost. */
static bool retire_folders(struct import_user *u)
{
	struct map listed = { 0 };
	struct map_iter it = { 0 };
	struct bytes name;
	size_t known = u->internal_of.n;
	bool ok = true;

	if (u->is_switched)
		return true;
	for (size_t i = 0; i < u->folder_count; i++)
		(void)map_put(&listed, bytes_of(u->folders[i].source), u);
	for (void *internal; ok && map_next(&u->internal_of, &it, &name, &internal);) {
		struct import_folder f = { .internal = internal, .kind = IMPORT_FOLDER };

		if (map_get(&listed, name) != NULL)
			continue;
		if (!may_retire(u))
			break;
		f.shown = f.source = arena_str(&u->arena, name);
		f.target = import_names_external(u, internal, false);
		ok = u->is_checking ? import_check_retired(u, &f) : import_pass_retire(u, &f);
		(void)map_take(&u->internal_of, bytes_of(f.source));
	}
	map_fini(&listed);
	return ok && (known == u->internal_of.n || import_table_save(u, "names", &u->internal_of));
}

static bool connect_to_backend(struct import_user *u)
{
	if (!import_target_find(u) || (!u->is_checking && !import_rename_follow(u)))
		return false;
	if (!import_rename_check_person(u) || !import_target_login(u))
		return false;
	u->folders[0].internal = u->inbox;
	u->folders[0].target = u->is_shared ? import_names_external(u, u->inbox, true) : "INBOX";
	return true;
}

static void note_idle_options(const struct import_user *u)
{
	const struct import_job *j = u->job;

	if (u->is_checking || u->account->share != NULL)
		return;
	if (j->mirrors && u->is_switched)
		import_note(u, NULL, "--mirror has no effect, because the user is switched");
	if (j->server != NULL && u->is_in_roost && strcasecmp(j->server, u->server) != 0)
		import_note(u, NULL, "stays on %s, because --server applies only to new users", u->server);
}

static bool prepare_own_data(struct import_user *u)
{
	if (!connect_to_backend(u) || !import_shared_check_target(u))
		return false;
	note_idle_options(u);
	if (!import_rename_report_twin(u) || !import_virtual_leave_out(u))
		return false;
	return import_removals_load(u) && import_returns_load(u);
}

static bool import_mail(struct import_user *u)
{
	if (!import_folders_of_kind(u, IMPORT_INBOX) || !import_names_assign(u))
		return false;
	if (!import_folders_of_kind(u, IMPORT_FOLDER) || !import_removals_decide(u, false))
		return false;
	if (!import_folders_of_kind(u, IMPORT_ALL_VIEW) || !import_folders_of_kind(u, IMPORT_OTHER_VIEW))
		return false;
	if (!import_removals_decide(u, true))
		return false;
	return u->job->source->open(u) && retire_folders(u);
}

static bool import_own_data(struct import_user *u)
{
	if (!prepare_own_data(u) || !import_mail(u))
		return false;
	return u->account->share != NULL ? import_settings(u) : import_owned_data(u);
}

static bool import_state_as_reader(struct import_user *u)
{
	if (!connect_to_backend(u))
		return false;
	import_names_assign_foreign(u);
	return import_readers(u);
}

static bool import_with_retries(struct import_user *u, import_work_fn *work)
{
	for (int attempt = 1;; attempt++) {
		bool ok = work(u), is_lost = import_has_lost_backend(u);

		import_link_close(&u->own);
		import_link_close(&u->admin);
		map_fini(&u->internal_of);
		map_fini(&u->filed);
		map_fini(&u->emptied);
		map_fini(&u->unsure);
		if (ok || !is_lost || attempt == USER_ATTEMPTS ||
		    (u->why.kind != FAULT_TRANSIENT && u->why.code != IMAP_ERROR_UNAVAILABLE))
			return ok;
		/* The next attempt checks the same messages. */
		import_count(u, IMPORT_CHECKED, -u->counts[IMPORT_CHECKED]);
		import_count(u, IMPORT_CHECKED_BYTES, -u->counts[IMPORT_CHECKED_BYTES]);
		import_note_delay(u, "trying again: %s", u->why.what);
		(void)poll(NULL, 0, FIRST_PAUSE_MS << (attempt - 1));
	}
}

/* The login, the aliases and the mail of such a name would not belong together. */
static bool check_ordinary_name(struct import_user *u)
{
	return u->is_shared || !login_name_is_special(u->job->config, bytes_of(u->account->new_name)) ||
	       fault_set(
		       &u->why, FAULT_CLIENT,
		       "%s is a privileged account in Roost: give the user another name in the file of --users, and then make this one an alias",
		       u->account->new_name);
}

static bool list_source(struct import_user *u)
{
	if (u->account->share == NULL)
		return u->job->source->list(u);
	import_shared_list_folder(u);
	return true;
}

static bool begin_and_work(struct import_user *u, import_work_fn *work)
{
	const uint64_t limit = (uint64_t)config_number(u->job->config, "maxmessagesize");

	u->login = u->account->share != NULL ? u->account->share->readers[0].account : u->account;
	u->is_shared = u->job->is_shared || u->account->share != NULL;
	u->is_checking = u->job->is_checking;
	u->foreign_cap = 1;
	u->foreign = arena_array(&u->arena, u->foreign_cap, sizeof(*u->foreign));
	u->source.is_source = true;
	u->source.literal_max = u->own.literal_max = u->admin.literal_max = limit;
	return check_ordinary_name(u) && import_state_lock(u) && import_switch_load(u) && u->job->source->open(u) &&
	       list_source(u) && import_with_retries(u, work);
}

/* The state is still locked, so that no other run removes anything between the proof and the switch. */
static void conclude(struct import_user *u)
{
	struct import_account *account = u->account;
	const bool is_complete = account->counts[IMPORT_PROBLEMS] + account->counts[IMPORT_DIFFERENCES] == 0;

	import_switch_warn_of_login(u);
	import_report_user(u);
	if (u->job->task == IMPORT_SWITCH && u->is_checking && u->is_locked && !u->is_shared &&
	    (is_complete || u->job->forces) && !import_switch_record(u))
		import_problem(u, NULL);
	account->is_complete = is_complete && account->counts[IMPORT_PROBLEMS] == 0;
	u->job->done += account->share == NULL;
	if (u->job->task != IMPORT_SWITCH || u->job->is_checking || (!account->is_complete && !u->job->forces))
		import_report_last_line(u);
}

static void end_user(struct import_user *u)
{
	if (u->job->source->close != NULL)
		u->job->source->close(u);
	import_link_close(&u->own);
	import_link_close(&u->admin);
	map_fini(&u->arrived);
	map_fini(&u->listed_foreign);
	buffer_fini(&u->capabilities);
	arena_fini(&u->arena);
}

void import_user_run(struct import_job *j, struct import_account *account)
{
	struct import_user u = { .job = j, .account = account };
	const bool is_user = !j->is_shared && account->share == NULL;
	const char *warning = is_user ? account_name_warning(j->config, account->new_name) : NULL;
	bool ok;

	if (warning != NULL && (j->task == IMPORT_CHECK || !j->is_checking))
		import_decision(&u, NULL, "note: %s", warning);
	ok = begin_and_work(&u, import_own_data) && import_switch_note_name(&u);
	if (!ok)
		import_problem(&u, NULL);
	import_returns_report(&u);
	account->folder_count = u.folder_count;
	account->has_known_mail = u.has_known_mail;
	account->reads_others = ok && is_user && import_readers_have_work(&u);
	if (account->reads_others)
		import_shared_add(&u);
	else
		conclude(&u);
	end_user(&u);
}

void import_user_run_as_reader(struct import_job *j, struct import_account *account)
{
	struct import_user u = { .job = j, .account = account };

	if (!begin_and_work(&u, import_state_as_reader))
		import_problem(&u, NULL);
	conclude(&u);
	end_user(&u);
}
