/* cmd_queue_copies.c - `roost queue serve-copies`, and the two commands that give orders to that service. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "command.h"
#include "copy_service.h"
#include "file.h"
#include "thread.h"

#define DEFAULT_PROGRESS_WAIT_S 60
#define EMPTY_QUEUE_WAIT_MS 3000 /* for a takeover that is under way, and for the last drops */
#define POSTFIX_STOP_MS 10000
#define POSTFIX_STOP_PAUSE_US 500000
#define ORDER_READ_SIZE 4096
#define NO_COPY_SERVICE "roost-copies does not run on this host"
#define NO_TAKER "no other host takes them, so check that one runs Postfix and roost-copies"

/* A request that is in force until FD is closed. */
struct copy_order {
	int fd;
	uint64_t wait_ms, end_ms;
	struct buffer input;
	json_t *status; /* the latest */
};

/* Returns false if the service has ended the connection, or if the time is up. */
static bool read_order_status(struct copy_order *o)
{
	size_t length;

	while ((length = bytes_find(buffer_bytes(&o->input), '\n')) == o->input.n) {
		const uint64_t now_ms = clock_mono_ms();
		ssize_t n;

		if (now_ms >= o->end_ms ||
		    poll(&(struct pollfd){ .fd = o->fd, .events = POLLIN }, 1, (int)(o->end_ms - now_ms)) <= 0 ||
		    (n = read(o->fd, buffer_reserve(&o->input, ORDER_READ_SIZE), ORDER_READ_SIZE)) <= 0)
			return false;
		o->input.n += (size_t)n;
	}
	json_decref(o->status);
	o->status = json_loadb((const char *)o->input.p, length, 0, NULL);
	buffer_drop_front(&o->input, length + 1);
	return o->status != NULL;
}

/* Wait until the figure KEY is 0, for as long as the work progresses. */
static bool await_order(struct copy_order *o, const char *key, const char *obstacle, struct fault *why)
{
	uint64_t lowest = UINT64_MAX, most_copied = 0;
	const char *error;

	for (o->end_ms = clock_mono_ms() + o->wait_ms; read_order_status(o);) {
		const uint64_t left = json_get_number(o->status, key), copied = json_get_number(o->status, "copied");

		if (left == 0)
			return true;
		if (left < lowest || copied > most_copied)
			o->end_ms = clock_mono_ms() + o->wait_ms;
		lowest = left < lowest ? left : lowest;
		most_copied = copied > most_copied ? copied : most_copied;
	}
	if (o->status == NULL || clock_mono_ms() < o->end_ms)
		return fault_set(why, FAULT_TRANSIENT,
		                 "roost-copies does not answer; see `journalctl -u roost-copies`");
	error = json_get_text(o->status, json_object_get(o->status, "error") != NULL ? "error" : "upkeep_error");
	if (error[0] == '\0' && json_get_number(o->status, "uncopied") > 0)
		error = "some are damaged or have short queue ids; delete them, or requeue them with `postsuper -r`";
	return fault_set(why, FAULT_TRANSIENT, "messages that are left: %llu; %s",
	                 (unsigned long long)json_get_number(o->status, key), error[0] != '\0' ? error : obstacle);
}

static void end_order(struct copy_order *o)
{
	file_close(&o->fd);
	buffer_fini(&o->input);
	json_decref(o->status);
}

/* Postfix has not accepted a file that is not executable. */
static bool find_accepted_file(void *is_found, const struct queued_file *file)
{
	struct stat st;

	*(bool *)is_found = fstatat(file->directory, file->id, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
	                    (st.st_mode & S_IXUSR) != 0;
	return !*(bool *)is_found;
}

static bool check_empty_queue(const struct postfix_queue *q, struct fault *why)
{
	bool is_found = false;

	return queue_scan(q, find_accepted_file, &is_found, why) &&
	       (!is_found || fault_set(why, FAULT_OPERATOR, "the queue is not empty, and " NO_COPY_SERVICE));
}

/* On Debian 12, `systemctl stop postfix` returns before Postfix has stopped. */
static bool await_stopped_postfix(uint64_t wait_ms, struct fault *why)
{
	const uint64_t end_ms = clock_mono_ms() + wait_ms;

	while (queue_await(queue_spawn((const char *const[]){ "postfix", "status", NULL }, -1, -1, NULL))) {
		if (clock_mono_ms() >= end_ms)
			return fault_set(why, FAULT_CLIENT, "Postfix is running; run `systemctl stop postfix` first");
		thread_sleep_us(POSTFIX_STOP_PAUSE_US);
	}
	return true;
}

/* The queue decides, so an empty one needs neither the service nor its server. */
static bool hand_over_queue(const struct postfix_queue *q, struct copy_order *o, struct fault *why)
{
	if (!await_stopped_postfix(MIN(o->wait_ms, POSTFIX_STOP_MS), why))
		return false;
	if ((o->fd = queue_ask_copy_service(q, "hand-over")) < 0)
		return check_empty_queue(q, why);
	if (check_empty_queue(q, NULL))
		o->wait_ms = MIN(o->wait_ms, EMPTY_QUEUE_WAIT_MS);
	if (!await_order(o, "remaining", NO_TAKER, why))
		return check_empty_queue(q, NULL);
	return check_empty_queue(q, NULL) ||
	       fault_set(why, FAULT_TRANSIENT,
	                 "mail from the sendmail command has not passed the filter yet; start Postfix briefly, and "
	                 "repeat this command");
}

/* Q is this host's queue, and becomes the one in DIR. */
static bool enter_foreign_queue(struct postfix_queue *q, const char *dir, struct fault *why)
{
	struct stat own, given, incoming;

	if (stat(q->directory, &own) != 0 || chdir(dir) != 0 || stat(".", &given) != 0)
		return fault_errno(why, FAULT_CLIENT, errno, "%s", dir);
	if (given.st_dev == own.st_dev && given.st_ino == own.st_ino)
		return fault_set(why, FAULT_CLIENT, "%s is this host's own queue; leave out --from", dir);
	if (stat("incoming", &incoming) != 0 || access(COPY_IDENTITY_FILE, F_OK) != 0)
		return fault_set(why, FAULT_CLIENT, "%s is no copy of /var/spool/postfix from a host with roost-copies",
		                 dir);
	free(q->directory);
	*q = (struct postfix_queue){ .directory = must_printf("."), .owner = incoming.st_uid };
	return true;
}

static bool hand_over_foreign_queue(struct postfix_queue *q, const struct config *config, const char *dir,
                                    struct copy_order *o, struct fault *why)
{
	pid_t child;
	bool ok;

	if (!enter_foreign_queue(q, dir, why) || (o->fd = copy_service_stand_in(config, q, &child, why)) < 0)
		return false;
	ok = await_order(o, "remaining", NO_TAKER, why);
	(void)kill(child, SIGKILL);
	(void)queue_await(child);
	return ok && (check_empty_queue(q, NULL) ||
	              fault_set(why, FAULT_OPERATOR,
	                        "only mail from the sendmail command is left; move the files in %s/maildrop to this "
	                        "host's maildrop",
	                        dir));
}

static enum installed_need choose_hand_over_config(const struct args *a)
{
	return args_has(a, "--from") ? INSTALLED_ADMIN : INSTALLED_NONE;
}

static bool run_hand_over(const struct args *a, struct fault *why)
{
	struct copy_order o = { .fd = -1, .wait_ms = args_number(a, "--wait", DEFAULT_PROGRESS_WAIT_S) * 1000 };
	const char *dir = args_text(a, "--from");
	struct postfix_queue q;
	const bool ok = postfix_queue_find(&q, why) &&
	                (dir != NULL ? hand_over_foreign_queue(&q, a->config, dir, &o, why)
	                             : hand_over_queue(&q, &o, why));

	if (ok)
		(void)printf("No mail is left in %s.\n", dir != NULL ? dir : "this host's queue");
	end_order(&o);
	free(q.directory);
	return ok;
}

static bool run_drop_damaged(const struct args *a, struct fault *why)
{
	struct copy_order o = { .fd = -1, .wait_ms = DEFAULT_PROGRESS_WAIT_S * 1000 };
	struct postfix_queue q;
	const bool ok = postfix_queue_find(&q, why) &&
	                ((o.fd = queue_ask_copy_service(&q, "drop-damaged")) >= 0 ||
	                 fault_set(why, FAULT_OPERATOR, NO_COPY_SERVICE ", or you are not root")) &&
	                await_order(&o, "damaged", "see `journalctl -u roost-copies`", why);

	if (ok)
		(void)printf("This host knows of no further damaged copies.\n");
	end_order(&o);
	free(q.directory);
	return ok;
}

static bool run_copy_service(const struct args *a, struct fault *why)
{
	return copy_service_run(a->config, args_has(a, "--sandbox"), why);
}

/* clang-format off */
const struct cli_command roost_queue_hand_over = {
	.name = "queue hand-over",
	.summary = "Let other hosts send all mail of this host's queue",
	.description = "Run this as root, after you have stopped Postfix. A message is removed here when another host has it "
	               "in its queue. Held mail stays held.\n\n"
	               "The exit status is 0 only if nothing is left. You can repeat the command.",
	.example = "systemctl stop postfix && roost queue hand-over",
	.options = OPTIONS(
		{ .name = "--wait", .value = "SECONDS", .min = 1, .max = 86400,
		  .help = "Give up after this time without progress. The default is 60." },
		{ .name = "--from", .value = "DIR", .flags = OPTION_NOT_EMPTY,
		  .help = "Hand over a copy of `/var/spool/postfix` from a machine that has left the site. Mail that was "
		          "already taken over is not sent again. This host's Postfix keeps running." },
		OPTION_CONFIG),
	.choose_config = choose_hand_over_config,
	.effect = COMMAND_LOCAL,
	.skips_naming_rules = true,
	.run = run_hand_over,
};

const struct cli_command roost_queue_drop_damaged = {
	.name = "queue drop-damaged",
	.summary = "Give up the damaged copies of a lost host's queue",
	.description = "Run this as root on a host for which the status reports damaged copies. Their messages are lost, unless "
	               "the lost host returns with its disk. The log has their queue ids.",
	.example = "roost queue drop-damaged --yes",
	.options = OPTIONS({ .name = "--yes", .flags = OPTION_REQUIRED, .help = "Confirm the loss." }),
	.config = INSTALLED_NONE,
	.effect = COMMAND_LOCAL,
	.run = run_drop_damaged,
};

const struct cli_command roost_queue_serve_copies = {
	.name = "queue serve-copies",
	.summary = "Run the service that keeps copies of Postfix's queue on other hosts",
	.description = "On a site of several hosts, the unit `roost-copies` runs this as root beside each Postfix. It also "
	               "takes over the mail of a host that is gone.",
	.example = "roost queue serve-copies --sandbox -C /etc/roost/admin.conf",
	.options = OPTIONS(
		{ .name = "--sandbox", .help = "Restrict the service to the system calls and files that it needs." },
		OPTION_CONFIG),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_LOCAL,
	.skips_naming_rules = true,
	.run = run_copy_service,
};
/* clang-format on */
