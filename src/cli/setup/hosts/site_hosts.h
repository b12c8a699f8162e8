/* site_hosts.h - the hosts of a site, and the one plan that they share through the registry (docs/internals/hosts.md).
 * The rules of setup_private.h apply, and the arena also owns every JSON value that a function returns. */
#ifndef ROOST_CLI_SETUP_SITE_HOSTS_H
#define ROOST_CLI_SETUP_SITE_HOSTS_H

#include "registry_txn.h"
#include "site_setup.h"

#define HOST_SERVICE "roost-host"
#define HOST_STATE_DIR INSTALLED_DIR "/.setup"
#define HOST_TABLE_FILE "private/hosts.json"
#define HOST_OUTSIDE_NAME "outside_name" /* the member of a row of that table, for setup_outside_name() */
#define PLAN_KEY_FILE "private/plan.key"
#define PLAN_REVISION_FILE ".revision"
#define HOST_MUPDATE_PORT 3905
/* A revision that moves the directory skips these, and so outranks whatever a cut-off host has changed. */
#define SERIALS_OF_MOVED_DIRECTORY 1000

/* host_table.c: what the setup directory knows about hosts, besides their roles. */

/* Let the arena release VALUE, which may be NULL, and return it. */
json_t *setup_keep_json(struct setup *s, json_t *value);
/* Read the table, if there is one. */
bool host_table_read(struct setup *s, struct fault *why);
/* Give the plan's new hosts their ids, and write the table. Only a site with a domain has one. */
bool host_table_write(struct setup *s, struct fault *why);
/* The row of a host of the plan. It can be changed. */
json_t *host_table_row(struct setup *s, const char *host);
bool host_is_in_maintenance(struct setup *s, const char *host);
/* The short digest of the content of a key's file. */
const char *host_digest_of_key(struct setup *s, struct bytes key);
/* That of HOST's first key, which distinguishes it from an earlier host with its id or name. "": it has no key yet. */
const char *host_key_digest(struct setup *s, const char *host);
/* The same for this machine. */
const char *host_own_key_digest(struct setup *s);
/* Whether KEY is or was this machine's, or is to replace that. */
bool host_is_own_key(struct setup *s, struct bytes key);
/* Record that KEY is about to replace the key of HOST on the same machine, and write the table. */
bool host_table_renew_key(struct setup *s, const char *host, struct bytes key, struct fault *why);
/* Record that the machine with HOST's present key no longer belongs to the site. */
void host_table_retire(struct setup *s, const char *host);
bool host_was_retired(struct setup *s, const char *host);
/* The content of the record site/hosts, without its revision. */
json_t *host_summary(struct setup *s);
/* The element of the array LIST in SUMMARY whose text member FIELD is VALUE, or NULL. */
json_t *host_summary_find(const json_t *summary, const char *list, const char *field, const char *value);
/* False: the plan was edited so that a host's daemon would get another name than in this host's revision. */
bool host_check_daemon_names(struct setup *s, struct fault *why);

/* plan_files.c: the shared files of the setup directory, as an object with a member for each path. */

json_t *plan_files_read(struct setup *s, struct fault *why);
/* Whether PATH is a copy that setup or an editor has left, which is not shared. */
bool plan_files_is_spare_copy(struct bytes path);
/* The first file that an operator has changed between these versions, or NULL. */
const char *plan_files_find_edit(json_t *base, json_t *local);
/* Write VALUE, which may be NULL, to NAME.old. */
bool plan_files_save_old(struct setup *s, const char *name, const json_t *value, struct fault *why);
/* Change the directory from BASE to NEXT, and keep its own changes to other files. *CONFLICT_R is NULL, or a file whose
 * edited version had to be saved as NAME.old. */
bool plan_files_merge(struct setup *s, json_t *base, json_t *next, const char **conflict_r, struct fault *why);
/* A digest of the files that decide what a host installs. */
const char *plan_files_effect(struct setup *s, json_t *files);

/* plan_directory.c: reaching the registry, and taking turns. */

/* Run FN at the directory. After a failure to connect, it fails immediately while S->lacks_directory is set. */
bool plan_directory_run(struct setup *s, registry_update_fn *fn, void *arg, struct fault *why);
/* The same at a mupdate server on HOST, whatever this host's files say. */
bool plan_directory_run_at(struct setup *s, const char *host, registry_update_fn *fn, void *arg, struct fault *why);
/* The installed admin.conf, or NULL. */
const struct config *plan_admin_config(struct setup *s, struct fault *why);
bool host_answers_at(struct setup *s, const char *host, unsigned port);
/* Whether any daemon of HOST accepts connections. */
bool host_answers(struct setup *s, const char *host);
/* Only one host at a time changes the plan or restarts its daemons. False: another has the turn, or see
 * S->lacks_directory. */
bool plan_turn_take(struct setup *s, struct fault *why);
void plan_turn_release(struct setup *s);

/* plan_revisions.c: S->revision is the revision of the plan that this host has, or NULL if it was never shared. */

bool plan_revision_read(struct setup *s, struct fault *why);
/* Its summary of the hosts, and this machine's element in it. Both may be NULL. */
json_t *plan_summary(const struct setup *s);
json_t *plan_own_host(struct setup *s);
uint64_t plan_serial(const struct setup *s);
/* Whether it says that this machine was removed or replaced. */
bool plan_retires_this_host(struct setup *s);
/* Take a newer revision from the registry. Without a directory, this does nothing. */
bool plan_pull(struct setup *s, struct fault *why);
/* Store this host's revision in the registry, unless that has the same or a newer one. */
bool plan_repair(struct setup *s, struct fault *why);
/* After `roost host alone`: store it in the old directory too, if the partner has returned with that. */
void plan_offer_to_former_directory(struct setup *s);
/* Make the directory's files and SUMMARY a new revision, if they differ from the present one. Without a directory, it
 * is stored only on this host. */
bool plan_publish(struct setup *s, json_t *summary, struct fault *why);
/* The warning about changes that the site has not taken, or NULL. */
const char *plan_conflict_notice(struct setup *s);
void plan_forget_conflict(void);

/* host_records.c: what each host reports about itself. */

/* Write this host's record. ERROR is NULL, or why it cannot apply the plan. Failures are ignored. */
void host_report(struct setup *s, const char *error);
/* Note in it that this host has been shutting down SINCE that time, or with 0, that it is back. PROOF may be NULL. */
bool host_report_reboot(struct setup *s, uint64_t since, const char *proof, struct fault *why);
/* All hosts' records by id; NULL without a directory. */
json_t *host_records_read(struct setup *s);
/* The record of HOST, an element of a summary. NULL: the machine with its key has not reported yet. */
json_t *host_record_of(const json_t *records, const json_t *host);
/* Wait briefly until the running hosts among those of the summary BEFORE have fetched this host's revision. */
void hosts_await_fetch(struct setup *s, const json_t *before);
/* Wait until the other running hosts have applied it, and print the result for each. */
bool hosts_await_plan(struct setup *s, struct fault *why);

/* host_local.c: what a revision means for this machine. */

bool host_has_applied(struct setup *s);
bool host_note_applied(struct setup *s, struct fault *why);
/* Whether the revision has other settings than this host has applied. */
bool host_lacks_settings(struct setup *s);
/* Before the first change: a run that fails halfway has applied neither revision. */
bool host_forget_applied(struct setup *s, struct fault *why);
/* Run HOST_SERVICE, unless the site has no use for it. */
bool host_start_service(struct setup *s, struct fault *why);
/* Whether the directory has moved since this host's mupdate server last ran. */
bool host_has_old_directory(struct setup *s);
/* If so, stop that server and set its data aside. Also request the restart that forgets removed members. */
bool host_leave_old_directory(struct setup *s, struct fault *why);
/* Pass on the clients, the queue and the master role, and keep these units stopped. */
bool host_enter_maintenance(struct setup *s, struct fault *why);
/* The same waits, for a shutdown in which systemd stops the units. Each ends after WAIT_S seconds without progress. */
bool host_pass_on_work(struct setup *s, const char *wait_s, struct fault *why);
/* Stop the units that serve clients, or start those of them that are enabled. */
void host_pause(struct setup *s);
void host_resume(struct setup *s);
/* Stop and disable everything. */
bool host_retire(struct setup *s, struct fault *why);

/* host_edits.c: changes of the plan in S. */

bool host_edit_add(struct setup *s, const char *name, bool is_arbiter, struct fault *why);
/* OLD gets the name NEW, and keeps its keys if it is the same machine. */
bool host_edit_replace(struct setup *s, const char *old, const char *new, bool is_same_machine, struct fault *why);
bool host_edit_remove(struct setup *s, const char *host, struct fault *why);
/* After the plan is written: delete the keys and folders of the hosts that these changes have taken out of it. */
bool host_delete_departed(struct setup *s, struct fault *why);
/* Whether HOST has a frontend or a member. */
bool host_has_mail_role(const struct setup *s, const char *host);
enum directory_move {
	DIRECTORY_IS_REFILLED, /* from the other daemons */
	DIRECTORY_IS_TAKEN,    /* the same, without the consent of its present host */
	DIRECTORY_KEEPS_DATA,  /* the host is the source of an unfinished conversion */
};
/* HOST gets the only mupdate server. Hosts that have no role left are removed. */
bool host_edit_move_directory(struct setup *s, const char *host, enum directory_move move, struct fault *why);

/* host_changes.c: the commands' steps. OPTIONS has only what the command line sets. */

bool hosts_add(const struct setup *options, const char *const *names, bool is_arbiter, struct fault *why);
bool hosts_replace(const struct setup *options, const char *old, const char *new, struct fault *why);
bool hosts_rename(const struct setup *options, const char *new, struct fault *why);
bool hosts_remove(const struct setup *options, const char *name, struct fault *why);
bool hosts_set_maintenance(const struct setup *options, const char *name, bool begins, struct fault *why);
bool hosts_continue_alone(const struct setup *options, struct fault *why);

/* host_service.c */

/* Before the daemons start: keep them stopped if this host must yield. */
void host_service_check(void);
/* Follow the plan, until the program is replaced or this host is no longer needed. */
void host_service_run(void);

#endif
