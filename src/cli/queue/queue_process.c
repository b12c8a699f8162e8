/* queue_process.c - the queue service's privileges, and the programs that it runs. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "local_socket.h"
#include "process.h"
#include "queue_service.h"
#include "trace_line.h"

#define MAX_POSTCONF_OUTPUT 8192
#define COPY_SERVICE_CONNECT_MS 2000

bool queue_write(int fd, struct bytes data)
{
	while (data.n > 0) {
		const ssize_t n = write(fd, data.p, data.n);

		if (n < 0 && errno != EINTR)
			return false;
		data = bytes_from(data, n > 0 ? (size_t)n : 0);
	}
	return true;
}

bool queue_read(int fd, size_t limit, struct buffer *to)
{
	while (to->n <= limit) {
		const ssize_t n = read(fd, buffer_reserve(to, 4096), 4096);

		if (n == 0 || (n < 0 && errno != EINTR))
			return n == 0;
		to->n += n > 0 ? (size_t)n : 0;
	}
	return false;
}

pid_t queue_spawn(const char *const *argv, int input, int output, struct fault *why)
{
	const int streams[] = { input, output, -1 }; /* Postfix's programs log their errors themselves */
	pid_t pid;
	const int error = process_start(&(struct process_options){ .argv = argv, .fds = streams, .fd_count = 3 }, &pid);

	if (error == 0)
		return pid;
	(void)fault_errno(why, FAULT_OPERATOR, error, "cannot run %s", argv[0]);
	return -1;
}

bool queue_await(pid_t pid)
{
	int status;

	return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

static bool run_postconf(struct buffer *to, struct fault *why)
{
	const char *const argv[] = {
		"postconf", "-xh", "queue_directory", "message_size_limit", "queue_minfree", NULL
	};
	int ends[2];
	pid_t pid;
	bool is_read;

	if (pipe2(ends, O_CLOEXEC) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "cannot run postconf");
	pid = queue_spawn(argv, -1, ends[1], why);
	file_close(&ends[1]);
	is_read = queue_read(ends[0], MAX_POSTCONF_OUTPUT, to);
	file_close(&ends[0]);
	return pid > 0 && ((queue_await(pid) && is_read) ||
	                   fault_set(why, FAULT_OPERATOR, "postconf has failed; run `postfix check`"));
}

static uint64_t next_setting_number(struct bytes *lines)
{
	uint64_t value;

	return bytes_to_u64(bytes_cut(lines, '\n'), INT64_MAX, &value) ? value : 0;
}

bool postfix_queue_find(struct postfix_queue *queue_r, struct fault *why)
{
	struct buffer output = { 0 };
	bool ok = run_postconf(&output, why);
	struct bytes lines = buffer_bytes(&output);
	char *directory = bytes_to_str(bytes_cut(&lines, '\n')), *incoming = must_printf("%s/incoming", directory);
	const uint64_t for_message = next_setting_number(&lines) / 2 * 3, reserve = next_setting_number(&lines);
	struct stat st = { 0 };

	ok = ok && (stat(incoming, &st) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s", incoming));
	*queue_r = (struct postfix_queue){ directory, st.st_uid, reserve > for_message ? reserve : for_message };
	free(incoming);
	buffer_fini(&output);
	return ok;
}

bool queue_drop_privileges(const struct postfix_queue *q, bool keeps_groups, struct fault *why)
{
	if (geteuid() == 0 && q->owner != 0) {
		const struct passwd *owner = getpwuid(q->owner);

		if (owner == NULL)
			return fault_set(why, FAULT_OPERATOR, "the owner of %s has no account", q->directory);
		if ((!keeps_groups && setgroups(0, NULL) != 0) || setgid(owner->pw_gid) != 0 || setuid(q->owner) != 0)
			return fault_errno(why, FAULT_OPERATOR, errno, "cannot become %s", owner->pw_name);
	}
	return true;
}

int queue_ask_copy_service(const struct postfix_queue *q, const char *request)
{
	char *path = must_printf("%s/" COPY_CONTROL_SOCKET, q->directory);
	int fd = local_connect(path, SOCK_STREAM, COPY_SERVICE_CONNECT_MS);

	if (fd >= 0 && (send(fd, request, strlen(request), MSG_NOSIGNAL) < 0 || shutdown(fd, SHUT_WR) != 0))
		file_close(&fd);
	free(path);
	return fd;
}
