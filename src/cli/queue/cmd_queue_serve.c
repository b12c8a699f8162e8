/* cmd_queue_serve.c - `roost queue serve`: accepts the frontend's connections, and starts a process for each. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "command.h"
#include "file.h"
#include "json.h"
#include "local_socket.h"
#include "queue_service.h"
#include "sandbox.h"
#include "trace_line.h"

#define MAX_QUEUE_PROCESSES 16
#define QUEUE_REQUEST_S 10
#define QUEUE_REAP_MS 10000
#define MAX_CGROUP_FILE 65536

/* A line feed, and then a line for each hierarchy of control groups, in A. After an error, there are no lines. */
static struct bytes control_groups_of(pid_t pid, struct arena *a)
{
	struct buffer text = { 0 };
	const bool ok = file_read_all(arena_printf(a, "/proc/%d/cgroup", pid), MAX_CGROUP_FILE, &text, NULL, NULL);
	const char *lines = ok ? arena_printf(a, "\n%.*s", BYTES_FMT(buffer_bytes(&text))) : "\n";

	buffer_fini(&text);
	return bytes_of(lines);
}

/* The unit's group must be next to this service's own. A user's session or a container can give any name to a group
 * that is further down. */
static bool is_in_unit(pid_t pid, const char *unit)
{
	struct arena a = { 0 };
	const struct bytes groups = control_groups_of(pid, &a);
	bool is_found = false;

	for (struct bytes own = bytes_from(control_groups_of(getpid(), &a), 1); own.n > 0 && !is_found;) {
		const struct bytes line = bytes_cut(&own, '\n'), slice = bytes_sub(line, 0, bytes_rfind(line, '/'));
		const char *wanted = arena_printf(&a, "\n%.*s/%s\n", BYTES_FMT(slice), unit);

		is_found = bytes_search(groups, bytes_of(wanted)) < groups.n;
	}
	arena_fini(&a);
	return is_found;
}

/* Other daemons may have the same account or group, so the frontend is recognized by its control group. */
static bool is_peer_admitted(int fd, const char *unit)
{
	pid_t pid = 0;
	const bool is_ours = local_is_ours(fd, &pid);

	return unit != NULL ? is_in_unit(pid, unit) : is_ours;
}

static void send_queue_error(int fd, const char *text)
{
	struct buffer line = { 0 };

	buffer_add_u8(&line, '{');
	json_key_string(&line, "error", bytes_of(text));
	buffer_add_str(&line, "}\n");
	(void)queue_write(fd, buffer_bytes(&line));
	buffer_fini(&line);
}

static bool run_queue_request(const struct postfix_queue *q, const struct queue_request *r, int fd, struct fault *why)
{
	struct buffer response = { 0 };
	bool ok;

	(void)alarm(r->action > QUEUE_DELETE ? 0 : QUEUE_TIMEOUT_S);
	if (r->action == QUEUE_STATUS)
		return queue_stream_status(q, fd, why);
	if (r->action == QUEUE_LOG)
		return queue_stream_log(q, r->cursor, fd, why);
	if (r->action == QUEUE_LIST)
		ok = queue_list(q, r, &response, why);
	else if (r->action == QUEUE_COPIES)
		ok = queue_list_copies(q, r, &response, why);
	else
		ok = queue_change(q, r, &response, why);
	buffer_add_u8(&response, '\n');
	if (ok)
		(void)queue_write(fd, buffer_bytes(&response));
	buffer_fini(&response);
	return ok;
}

static void serve_queue_connection(int fd)
{
	struct postfix_queue queue = { 0 };
	struct queue_request request;
	struct buffer text = { 0 };
	struct fault why;

	(void)alarm(QUEUE_REQUEST_S);
	(void)queue_read(fd, QUEUE_MAX_REQUEST, &text); /* the parser refuses a part of a request */
	(void)alarm(QUEUE_TIMEOUT_S);
	if (!queue_request_parse(buffer_bytes(&text), &request, &why) || !postfix_queue_find(&queue, &why) ||
	    !run_queue_request(&queue, &request, fd, &why))
		send_queue_error(fd, why.what);
	free(queue.directory);
	buffer_fini(&text);
}

/* Returns whether a process was started. */
static bool accept_queue_connection(int listener, const char *unit, size_t processes)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	pid_t pid = -1;

	if (fd < 0)
		return false;
	if (!is_peer_admitted(fd, unit))
		send_queue_error(fd, "only the frontend may use the queue service");
	else if (processes >= MAX_QUEUE_PROCESSES || (pid = fork()) < 0)
		send_queue_error(fd, "the queue service is busy");
	if (pid == 0) {
		file_close(&listener);
		serve_queue_connection(fd);
		_exit(0);
	}
	file_close(&fd);
	return pid > 0;
}

/* A mistake in Postfix's configuration must not stop the service, which reports it to the frontend. */
static bool confine_queue_service(struct fault *why)
{
	struct postfix_queue queue;
	bool ok;

	(void)postfix_queue_find(&queue, why);
	ok = sandbox_enter_with_directory("queue", queue.directory[0] == '/' ? queue.directory : "/var/spool/postfix",
	                                  why);
	free(queue.directory);
	return ok;
}

static bool run_queue_service(const struct args *a, struct fault *why)
{
	const char *unit = args_text(a, "--unit");
	size_t processes = 0;
	const int listener = (unit != NULL ? local_listen_for_all(a->operands[0], why)
	                                   : local_listen(a->operands[0], SOCK_STREAM, why));

	if (listener < 0 || (args_has(a, "--sandbox") && !confine_queue_service(why)))
		return false;
	(void)signal(SIGPIPE, SIG_IGN);
	while (poll(&(struct pollfd){ .fd = listener, .events = POLLIN }, 1, QUEUE_REAP_MS) >= 0 || errno == EINTR) {
		while (processes > 0 && waitpid(-1, NULL, WNOHANG) > 0)
			processes--;
		processes += accept_queue_connection(listener, unit, processes);
	}
	return fault_errno(why, FAULT_OPERATOR, errno, "%s", a->operands[0]);
}

/* clang-format off */
const struct cli_command roost_queue_serve = {
	.name = "queue serve",
	.summary = "Run the service that gives a frontend access to Postfix",
	.operands = "SOCKET",
	.description = "The unit `roost-queue` runs this as root on each host with Postfix. SOCKET is the frontend's "
	               "`queue_socket`.",
	.example = "roost queue serve /run/roost-queue/socket --unit roost-frontend.service",
	.options = OPTIONS(
		{ .name = "--unit", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Admit only the processes of this systemd unit. By default, only root and the service's own "
		          "account are admitted." },
		{ .name = "--sandbox", .help = "Restrict the service and its programs to the system calls and files that they need." }),
	.config = INSTALLED_NONE,
	.effect = COMMAND_LOCAL,
	.run = run_queue_service,
};
/* clang-format on */
