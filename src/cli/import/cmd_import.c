/* cmd_import.c - the command `roost import`, and its options. */
#include <signal.h>
#include <stdio.h>

#include "import_output.h"

#include "command.h"
#include "quantity.h"

#define MAX_WAIT_LIMIT_MS (7 * 86400000)

static bool parse_max_wait(const char *text, uint64_t *ms_r)
{
	return quantity_parse_cyrus(bytes_of(text), QUANTITY_MS, 1000, ms_r) && *ms_r <= MAX_WAIT_LIMIT_MS;
}

static int run_and_report(struct import_job *j)
{
	struct fault why;
	int status;
	bool ok;

	import_output_begin(j);
	ok = import_job_run(j, &why);
	import_output_flush();
	if (ok)
		status = import_report_end(j) ? 0 : 1;
	else
		status = command_failed(&why);
	import_output_end();
	return status;
}

static int run_import(const struct args *a)
{
	struct import_job j = { .arena.is_secret = true, .pace_lock = PTHREAD_MUTEX_INITIALIZER };
	struct fault why;
	int status;

	(void)signal(SIGPIPE, SIG_IGN);
	(void)setvbuf(stdout, NULL, _IOLBF, 0);
	status = import_options_read(&j, a, &why) ? run_and_report(&j) : command_refused(&why);
	import_job_fini(&j);
	return status;
}

/* clang-format off */
const struct cli_command roost_import = {
	.name = "import",
	.summary = "Copy users from another IMAP server, Maildir or mbox",
	.operands = "[ARGUMENT...]",
	.usage = "imap[s]://HOST[:PORT] [USER...] [--users FILE [--only USER]...] [--master NAME [--master-separator TEXT]] "
	         "[--password-file FILE | --token-file FILE] [--ca-file FILE | --no-verify | --no-tls] [--timeout "
	         "SECONDS] [--at-once N] [--server NAME] [--skip FOLDER]... [--keep] [--rate BYTES] [--max-wait "
	         "TIME] [--pop3 URL] [--sieve HOST[:PORT] | --no-sieve] [--dav URL [--dav-user NAME] "
	         "[--dav-password-file FILE]] "
	         "[--check | --switch [--force] | --switch-back] [--mirror] [--emptied FOLDER]... "
	         "[--recopy] [--accept-user USER]... [--state DIR] [-C FILE | --murder DIR]\n"
	         "(--maildir DIR | --mbox PATH [--folder NAME]) ([USER...] [--users FILE] | --shared NAME) "
	         "[OPTION...]",
	.description = "Copies folders, messages, flags and subscriptions. From an IMAP server it also copies access "
	               "rights, quotas, Sieve scripts and shared folders. The source is never modified. Until a user is "
	               "switched, a later run copies all changes, including deletions. The command does not create logins.",
	.example = "roost import imaps://old.example.com fred mary \\\n"
	           "    --master boss --password-file secret\n"
	           "roost import --maildir /home/%u/Maildir fred mary",
	.manual = "migration.md reference/import.md",
	.options = OPTIONS(
		{ .name = "--maildir", .value = "DIR", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read a Maildir. In the path, `%u` stands for the user name, and `%n` and `%d` for its "
		          "parts before and after `@`." },
		{ .name = "--mbox", .value = "PATH", .excludes = "--maildir", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read an mbox file, or a directory of mbox files. The path may contain the same "
		          "placeholders." },
		{ .name = "--folder", .value = "NAME", .needs = "--mbox", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Import a single mbox file into this folder. The default is INBOX." },
		{ .name = "--shared", .help = "The files are the shared folder NAME, not a user's mail." },
		{ .name = "--users", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read the users from FILE, one per line, as `OLD [NEW [PASSWORD]]` or as CSV." },
		{ .name = "--only", .value = "USER", .needs = "--users", .flags = OPTION_REPEATS,
		  .help = "Work only on this user of the file, named as at the source." },
		{ .name = "--master", .value = "NAME", .needs = "--password-file",
		  .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Log in as this master user, with SASL PLAIN." },
		{ .name = "--master-separator", .value = "TEXT", .needs = "--master",
		  .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Instead of using SASL PLAIN, log in with a name that consists of the user, TEXT and the "
		          "master user." },
		{ .name = "--password-file", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read the master user's or the user's password from FILE." },
		{ .name = "--token-file", .value = "FILE", .excludes = "--password-file",
		  .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read an OAuth token from FILE. In the file name, `%u` stands for the user name." },
		{ .name = "--ca-file", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Verify the source's certificate with the CA in FILE." },
		{ .name = "--no-verify", .help = "Accept any certificate." },
		{ .name = "--no-tls", .help = "Do not use STARTTLS." },
		{ .name = "--timeout", .value = "SECONDS", .flags = OPTION_ONCE, .min = 1, .max = 86400,
		  .help = "How long to wait for a silent source or a locked mbox file. The default is 120." },
		{ .name = "--at-once", .value = "N", .min = 1, .max = 100,
		  .help = "Import N users concurrently. The default is 4, and the maximum is 100." },
		OPTION_RATE("Copy at most this much mail per second, for all users together, such as `2MiB`."),
		{ .name = "--max-wait", .value = "TIME", .flags = OPTION_ONCE,
		  .parse = parse_max_wait, .expects = "a time of up to 7 days, such as 90s or 2h",
		  .help = "How long to wait for a source that throttles the import. The default is `1h`." },
		{ .name = "--server", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Create new users on this server. By default the servers take turns." },
		{ .name = "--skip", .value = "FOLDER", .flags = OPTION_REPEATS,
		  .help = "Skip the folder that has this name at the source. A final `*` stands for any text, as in "
		          "`Archive/*`." },
		{ .name = "--keep",
		  .help = "Do not delete any message or folder, even of users who are not switched." },
		{ .name = "--pop3", .value = "URL", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Preserve the POP3 ids that `pop3[s]://HOST[:PORT]` reports." },
		{ .name = "--sieve", .value = "HOST[:PORT]", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "The source's ManageSieve service. The default is port 4190 on the host of the IMAP server." },
		{ .name = "--no-sieve", .excludes = "--sieve", .help = "Leave out the Sieve scripts." },
		{ .name = "--dav", .value = "URL", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Copy calendars and address books from this CalDAV and CardDAV server. The URL may contain "
		          "`%u`, `%n` and `%d`." },
		{ .name = "--dav-user", .value = "NAME", .needs = "--dav", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Log in there with this name, such as that of an administrator, or `%n`." },
		{ .name = "--dav-password-file", .value = "FILE", .needs = "--dav", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read the password for that server from FILE, if it is not the one for IMAP. The "
		          "file name may contain `%u`." },
		{ .name = "--check",
		  .help = "Change nothing. Report what an import would bring, and every difference between both sides." },
		{ .name = "--switch",
		  .help = "Import once more, check the result, and record that Roost serves each complete user. Later "
		          "runs only add to these users." },
		{ .name = "--force", .needs = "--switch", .help = "Also switch the users who are not complete." },
		{ .name = "--switch-back",
		  .help = "Record that the old server serves the users again, and import." },
		{ .name = "--mirror", .excludes = "--check",
		  .help = "Until the switch, also undo changes that were made in Roost, and follow a source that has "
		          "been emptied. Mail that only Roost has received stays." },
		{ .name = "--emptied", .value = "FOLDER", .flags = OPTION_REPEATS,
		  .help = "The user has emptied or deleted this folder at the source, so remove its imported mail." },
		{ .name = "--recopy", .excludes = "--check",
		  .help = "For switched users, also copy the mail that the state does not list any more, although "
		          "they may have deleted it in Roost." },
		{ .name = "--accept-user", .value = "USER", .flags = OPTION_REPEATS,
		  .help = "Import this user, named as at the source, although they were deleted in Roost. The account that "
		          "has the name now gets the mail." },
		{ .name = "--state", .value = "DIR", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Record in DIR what has been imported. The default is `~/.roost-import`." },
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = import_options_check,
	.run_with_status = run_import,
};
/* clang-format on */
