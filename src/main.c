/* main.c - the one executable: its first argument is the verb. Roles run in the foreground; the rest do one thing.
 * Exit status: 0 done, 1 it failed (standard error says why), 2 usage, 3 a daemon whose identity is
 * another's: to start it again is of no use. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backend.h"
#include "config_lines.h"
#include "dir_move.h"
#include "directory.h"
#include "ending.h"
#include "frontend.h"
#include "installed.h"
#include "log.h"
#include "reload.h"
#include "terminal.h"
#include "verb_args.h"
#include "cmd_config.h"
#include "verbs.h"
#include "version.h"

#define EXIT_TAKEN 3

typedef bool role_fn(const struct config *config, struct fault *why);

static bool export(const struct config *config, struct fault *why)
{
	return directory_export(config, stdout, why);
}

static bool import(const struct config *config, struct fault *why)
{
	return directory_import(config, stdin, why);
}

static const struct config_role roles[] = {
	{ "mupdate", directory_examine, directory_examine_host, "users_file mupdate_listen", false },
	{ "backend", backend_examine, backend_examine_host, "users_file mupdate_server member servername", true },
	{ "frontend", frontend_examine, frontend_examine_host, "users_file mupdate_server member", false },
	{ NULL, NULL, NULL, NULL, false },
};

static int run_config(int argc, char **argv)
{
	return verb_config(argc, argv, roles);
}

static const struct verb {
	const char *name;
	const char *word;                  /* a second word; NULL: none */
	role_fn *role;                     /* a role, run in the foreground; or */
	int (*run)(int argc, char **argv); /* a verb that does one thing */
	const char *arguments;
	const char *help; /* NULL: not for people */
} verbs[] = {
	{ "murder", NULL, NULL, verb_murder, "--dir DIR [OPTION...]", "run a whole murder on this machine" },
	{ "setup", NULL, NULL, verb_setup, "[OPTION...] | install FOLDER",
	  "configurations, accounts and certificates for your hosts" },
	{ "demo", NULL, NULL, verb_demo, "[--seconds N]", "mail clients that do not notice that masters are killed" },
	{ "mupdate", "export", export, NULL, "export -C FILE", "print the directory's records" },
	{ "mupdate", "import", import, NULL, "import -C FILE", "read them from standard input into an empty store" },
	{ "mupdate", NULL, directory_run, NULL, "-C FILE", "run the mupdate server in the foreground" },
	{ "backend", NULL, backend_run, NULL, "-C FILE", "run one member of a server in the foreground" },
	{ "frontend", "forget", NULL, verb_frontend_forget, "forget NAME",
	  "remove a retired frontend from the status" },
	{ "frontend", NULL, frontend_run, NULL, "-C FILE", "run one frontend in the foreground" },
	{ "config", NULL, NULL, run_config, "check [FILE] | convert FILE [--role ROLE]",
	  "all problems of a file, or an imapd.conf in Roost's terms" },
	{ "status", NULL, NULL, verb_status, "[-C FILE | --murder DIR] [--json] [--check]",
	  "servers, members, frontends, and what is wrong" },
	{ "top", NULL, NULL, verb_top, "[-C FILE | --murder DIR]", "problems, traffic and daemons, live" },
	{ "promote", NULL, NULL, verb_promote, "SERVER MEMBER", "make MEMBER the master, in order" },
	{ "failover", NULL, NULL, verb_failover, "SERVER", "make another member the master, in order" },
	{ "wait", NULL, NULL, verb_wait, "spare|in-sync [SECONDS] [-C FILE]", "until a member may stop, or is back" },
	{ "mailbox", NULL, NULL, verb_mailbox, "list [SERVER] | find NAME | check | give-up SERVER",
	  "the directory as seen from here" },
	{ "user", "create", NULL, verb_user_create, "create NAME [SERVER]", "give a new user an account and an INBOX" },
	{ "user", "list", NULL, verb_user_list, "list", "who has mailboxes, and where" },
	{ "user", "show", NULL, verb_user_show, "show NAME", "a user's mailboxes, quota and sessions" },
	{ "user", "rename", NULL, verb_user_rename, "rename OLD NEW", "give a user another name, on all servers" },
	{ "user", "delete", NULL, verb_user_delete, "delete NAME [--purge]", "delete a user on all servers" },
	{ "user", "move", NULL, verb_user_move, "move NAME SERVER[!PARTITION]",
	  "give a user's mail to another server or partition" },
	{ "user", "adopt", NULL, verb_user_adopt, "adopt NAME [SERVER]", "make a user's standby copy the real one" },
	{ "user", "compare", NULL, verb_user_compare, "compare NAME SOURCE", "what differs after a move from Cyrus" },
	{ "user", "jobs", NULL, verb_user_jobs, "jobs", "users who are being renamed, deleted or moved" },
	{ "user", NULL, NULL, verb_user, "add|passwd|del NAME -C FILE", "the credential file" },
	{ "standby", NULL, NULL, verb_standby, "list | adopt NAME | drop NAME",
	  "copies that Cyrus has sent and nobody sees" },
	{ "server", "drain", NULL, verb_server_drain, "drain SERVER", "move all that a server has to others" },
	{ "server", NULL, NULL, verb_server, "forget SERVER [--yes]", "a server that is lost for good" },
	{ "partition", "list", NULL, verb_partition_list, "list", "the users and mailboxes of each partition" },
	{ "partition", "drain", NULL, verb_partition_drain, "drain SERVER!NAME SERVER[!NAME]",
	  "move all that a partition has" },
	{ "partition", "remove", NULL, verb_partition_remove, "remove NAME -C FILE [--yes]",
	  "take a partition from a stopped member" },
	{ "export", NULL, NULL, verb_export, "USER --maildir DIR | --mbox DIR", "write a user's mail to files" },
	{ "import", NULL, NULL, verb_import, "imap[s]://HOST USER... [OPTION...]",
	  "copy users from IMAP, Maildir or mbox" },
	{ "rebalance", NULL, NULL, verb_rebalance, "[--at-once N]", "move users until all servers have as much" },
	{ "trace", NULL, NULL, verb_trace, "MESSAGE-ID | --mailbox NAME",
	  "what has happened to a message or a mailbox" },
	{ "session", NULL, NULL, verb_session, "list [USER] | end USER", "the mail clients that are connected" },
	{ "sieve", "list", NULL, verb_sieve_list, "list USER [SCRIPT]", "a user's Sieve scripts, or the text of one" },
	{ "sieve", "failing", NULL, verb_sieve_failing, "failing", "the users whose active scripts cannot run" },
	{ "sieve", "audit", NULL, verb_sieve_audit, "audit HOST USER...",
	  "which scripts on another server would not run here" },
	{ "sieve", NULL, NULL, verb_sieve, "check FILE | run FILE MESSAGE",
	  "whether a script is valid, and what it would do" },
	{ "dump", NULL, NULL, verb_dump, "-C FILE", "print a member's logical content" },
	{ "verify", NULL, NULL, verb_verify, "-C FILE [--rate OCTETS]",
	  "check every checksum and invariant of a member" },
	{ "salvage", NULL, NULL, verb_salvage, "list|show|apply|discard|take ... -C FILE",
	  "what a member had and the master has not" },
	{ "backup", NULL, NULL, verb_backup, "DIR [--force] -C FILE | --verify DIR",
	  "copy a running member, or what is new in it, to DIR" },
	{ "restore", NULL, NULL, verb_restore,
	  "--from DIR [--lsn N] [--force] [--exact | --user NAME | --mailbox NAME] [-C FILE | --murder DIR]",
	  "make an empty member as such a copy has it" },
	{ "undelete", NULL, NULL, verb_undelete,
	  "MAILBOX [--list] [--since TIME] [--uid SET | --as NAME] [-C FILE | --murder DIR]",
	  "have expunged messages back" },
	{ "rebuild", NULL, NULL, verb_rebuild, "-C FILE", "make a member's index anew from its journal" },
	{ "reindex", NULL, NULL, verb_reindex, "-C FILE", "have a member make its search index anew" },
	{ "replace", NULL, NULL, verb_replace, "-C FILE [--yes]",
	  "have this machine take the place of a member's old one" },
	{ "resync", NULL, NULL, verb_resync, "-C FILE [--yes]", "have a stopped member take all anew from the master" },
	{ "witness", NULL, NULL, backend_witness, NULL, NULL },
};

static int usage(FILE *to)
{
	(void)fprintf(to, "usage: roost VERB ...\n");
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]) && verbs[i].help != NULL; i++)
		(void)fprintf(to, "  roost %-9s %-36s %s\n", verbs[i].name, verbs[i].arguments, verbs[i].help);
	return EXIT_USAGE;
}

/* The configuration that the COUNT ARGUMENTS name, or this host's; the caller frees. NULL: wrong usage. */
static char *role_config_path(const struct verb *verb, int count, char **arguments)
{
	struct fault why;
	char *path;

	if (count > 0)
		return count == 2 && strcmp(arguments[0], "-C") == 0 ? must_strdup(arguments[1]) : NULL;
	path = installed_of_role(verb->name, &why);
	if (path == NULL)
		(void)verb_failed(verb->name, &why);
	return path;
}

static int run_role(const struct verb *verb, int argc, char **argv)
{
	struct fault why;
	struct config *config;
	int first = verb->word != NULL ? 3 : 2;
	char *path = role_config_path(verb, argc - first, argv + first);
	bool ok;

	if (path == NULL) {
		(void)fprintf(stderr, "usage: roost %s %s\n", verb->name, verb->arguments);
		return EXIT_USAGE;
	}
	config = (verb->word == NULL ? config_examine : config_read)(path, &why);
	free(path);
	if (config == NULL) {
		(void)verb_failed(verb->name, &why);
		return 1;
	}
	if (verb->word == NULL &&
	    verb_config_tell_problems(verb->name, config, verb_config_role(roles, verb->name)) > 0) {
		config_free(&config);
		return 1;
	}
	reload_process(config);
	log_set_target(config_string(config, "log_target"), config_string(config, "log_facility"),
	               config_string(config, "log_socket"));
	log_detach();
	ok = verb->role(config, &why);
	if (ending_has_begun(&why))
		ok = false;
	if (!ok) {
		char *text = must_printf("roost %s: %s", verb->name, why.what);

		log_text(text);
		free(text);
	}
	log_drain();
	config_free(&config);
	return ok ? 0 : why.kind == FAULT_TAKEN ? EXIT_TAKEN : 1;
}

int main(int argc, char **argv)
{
	terminal_protect();
	if (argc >= 2 && strcmp(argv[1], "--version") == 0) {
		(void)printf("roost %s\n", roost_version);
		return 0;
	}
	if (argc >= 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "help") == 0)) {
		(void)usage(stdout);
		return 0;
	}
	for (size_t i = 0; argc >= 2 && i < sizeof(verbs) / sizeof(verbs[0]); i++) {
		if (strcmp(argv[1], verbs[i].name) == 0 &&
		    (verbs[i].word == NULL || (argc >= 3 && strcmp(argv[2], verbs[i].word) == 0)))
			return verbs[i].run != NULL ? verbs[i].run(argc - 1, argv + 1)
			                            : run_role(&verbs[i], argc, argv);
	}
	return usage(stderr);
}
