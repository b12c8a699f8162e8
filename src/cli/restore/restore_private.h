/* restore_private.h - shared by the files that restore a user or a folder into a running cluster. */
#ifndef ROOST_CLI_RESTORE_PRIVATE_H
#define ROOST_CLI_RESTORE_PRIVATE_H

#include "cluster.h"
#include "imap_admin.h"
#include "imported_type.h"
#include "names.h"
#include "number_set.h"
#include "printer.h"
#include "restore_identity.h"
#include "user_data_remote.h"

/* A connection in the name of one user. */
struct restore_session {
	struct imap_client *client;
	struct names names;
};

/* How many of each kind have been restored, and what the operator should know. */
struct restore_report {
	size_t mailboxes, scripts, quotas, subscriptions, rights, server_entries;
	struct restore_note {
		struct bytes mailbox;
		const char *text;
	} * notes;
	size_t note_count, note_cap;
};

/* The EMAILIDs that a message of the backup may have: the present form, Cyrus's, and that of early releases. */
#define RESTORE_ID_FORMS 3
struct restore_ids {
	char text[RESTORE_ID_FORMS][48];
	uint64_t hash; /* of its body */
};

/* For restore_filed.c. */
struct restore_filed {
	struct map present;          /* the copies in the user's tree, by EMAILID */
	struct map in_backup, added; /* numbers of copies, by the hash of the body */
	bool is_counted;
};

struct restoring {
	const struct restore_selection *selection;
	const char *server; /* whose backup at backup_url is read; otherwise NULL */
	struct restore_filed filed;
	struct buffer only_remains; /* the names of the kinds of data that only a recent deletion has kept */
	bool has_remains;           /* the servers have kept the rights that the user had at their deletion */
	struct printer *out;
	struct restore_report report;
	const struct cluster *cluster;
	const struct services *at; /* the daemon that is used */
	bool is_frontend;
	struct imap_client *to; /* the administrator's connection to it */
	struct names names;     /* the administrator's */
	struct map sessions;    /* struct restore_session by user */
	struct store_view *v;   /* the backup */
	struct restore_identity id;
	struct map created; /* the present names of the mailboxes that this run has created */
	struct buffer extern_name, command;
	bool has_owner_seen; /* every daemon stores \Seen for the owner */
	uint64_t seen_added;
	uint64_t unreadable;      /* messages that are damaged in the backup */
	uint64_t lost_in_archive; /* messages that the archive does not return */
	struct fault archive_fault;
	struct archive *archive; /* of the backup; may be NULL */

	/* Of the current mailbox. */
	struct map there;                    /* how often a message is in it, by EMAILID */
	struct number_set readable, damaged; /* UIDs */
	struct restored_uid {
		uint32_t in_backup, now;
	} * added;
	size_t added_count, added_cap;
	size_t filed_count; /* of messages that are missing here, but are in another folder */
};

/* ---- restore_command.c ---- */

/* Open r->to, or open it again. */
bool restore_connect(struct restoring *r, struct fault *why);
/* The following commands are about the mailbox INTERNAL. */
void restore_select_name(struct restoring *r, struct bytes internal);
/* Begin r->command with WORD and that mailbox. */
void restore_begin(struct restoring *r, const char *word);
/* Send r->command as the administrator. */
bool restore_send(struct restoring *r, imap_values_fn *fn, void *arg, struct fault *why);
/* Send COMMAND, which may fetch messages. Their texts are read and dropped. */
bool restore_fetch(struct restoring *r, const char *command, imap_values_fn *fn, void *arg, struct fault *why);
void restore_add_literal(struct buffer *to, struct bytes value);
/* A connection as USER. It belongs to R. NULL with WHY. */
struct restore_session *restore_session(struct restoring *r, struct bytes user, struct fault *why);
void restore_sessions_end(struct restoring *r);
/* Send "WORD mailbox" and REST, with the mailbox named as NAMES's user sees it. */
bool restore_send_for(struct imap_client *to, const struct names *names, const char *word, struct bytes internal,
                      struct bytes rest, struct fault *why);

/* In the following, BOX is a mailbox of the backup with its present name and ACL. */

/* ---- restore_folder.c ---- */

/* Create BOX with its rights and metadata unless it exists. *IS_NEW_R says which. */
bool restore_folder(struct restoring *r, const struct mailbox *box, bool *is_new_r, struct fault *why);

/* ---- restore_messages.c ---- */

/* Add the messages that are missing or damaged, and list them in r->added. Those that are damaged in the backup get a
 * note, and are counted in r->unreadable. */
bool restore_messages(struct restoring *r, const struct mailbox *box, bool is_new, struct fault *why);

/* The UID and the EMAILID in a FETCH response; 0 or empty if it has none. */
uint64_t restore_uid_in(const struct imap_value *word);
struct bytes restore_email_id_in(const struct imap_value *word);

/* ---- restore_filed.c ---- */

/* Whether a message that BOX lacks is in another folder of the user. If not, the caller adds it. */
bool restore_is_filed(struct restoring *r, const struct mailbox *box, const struct restore_ids *ids, bool *is_filed_r,
                      struct fault *why);
void restore_filed_fini(struct restore_filed *f);

/* ---- restore_records.c ---- */

/* Its sentences become notes about the restored tree. */
struct omission_sink restore_omissions(struct restoring *r);
bool restore_identities(struct restoring *r, struct fault *why);
bool restore_feeds(struct restoring *r, struct fault *why);
/* Whether the backup has such data of the user. */
bool restore_has_push(struct restoring *r);
bool restore_has_sieve_memory(struct restoring *r);
bool restore_has_url_keys(struct restoring *r);
bool restore_has_kept_mail(struct restoring *r);

/* ---- restore_readers.c ---- */

/* Restore what is private to the owner and to each user in OLD_ACL, the backup's: \Seen and annotations of the added
 * messages, and the metadata of a new mailbox. A user for whom that fails gets a note. */
bool restore_readers(struct restoring *r, const struct mailbox *box, struct bytes old_acl, bool is_new,
                     struct fault *why);

/* ---- restore_typed.c ---- */

/* Create BOX, which is not for mail, at the master TO, with the ACL and annotation names of REPAIR. It gets a new
 * unique id and UIDVALIDITY, so that no client mistakes it for a later state. An existing calendar or address book gets
 * the resources that it lacks, and another existing mailbox is not changed. Prints the outcome. */
bool restore_typed(struct restoring *r, struct imap_client *to, const struct mailbox *box,
                   const struct type_repair *repair, struct fault *why);

/* ---- restore_report.c ---- */

/* Only for JSON. */
void restore_report_mailbox(struct restoring *r, const struct mailbox *box, bool is_new, size_t added);
void restore_report_end(struct restoring *r);
/* Report something in MAILBOX that is not restored. */
void restore_note(struct restoring *r, struct bytes mailbox, const char *text);

/* ---- restore_rights.c ---- */

/* Before a deleted user's INBOX is created, find out whether the servers have kept the user's rights. */
void restore_rights_begin(struct restoring *r);
/* Unless they have, give the user the rights that other folders had for them, in this backup and in those of the other
 * servers. This changes the selected name. */
bool restore_rights_elsewhere(struct restoring *r, struct fault *why);
/* Wait for the rights that the servers have kept, and report those of the backups that are not among them. */
bool restore_rights_end(struct restoring *r, struct fault *why);

/* ---- restore_entries.c ---- */

/* Add the user's missing private metadata of the server. */
bool restore_server_entries(struct restoring *r, struct fault *why);
/* Add the out-of-office reply and the forwarding, if the backup's own account is restored and has lost them. */
bool restore_rules(struct restoring *r, struct fault *why);
/* For a revived account: create the aliases that no longer exist; report the groups that it is no longer in. */
bool restore_aliases(struct restoring *r, struct fault *why);
bool restore_groups(struct restoring *r, struct fault *why);
/* For a revived account: report that it has lost those who could send as it. */
bool restore_deputies(struct restoring *r, struct fault *why);

/* ---- restore_settings.c: each prints what it restores ---- */

/* A script stays if its name is taken. */
bool restore_scripts(struct restoring *r, struct fault *why);
/* Existing quota roots are kept. Call this after restoring the mail, which may exceed a limit. */
bool restore_quotas(struct restoring *r, struct fault *why);
/* All of them if the user has none; otherwise those of the mailboxes that were created. */
bool restore_subscriptions(struct restoring *r, struct fault *why);
/* Unsubscribe a completely restored user from the shared folders that they had hidden. They need their rights first. */
bool restore_hidden_folders(struct restoring *r, struct fault *why);

#endif
