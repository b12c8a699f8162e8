/* supervisor_notice.h - reports a process's state to systemd, or to whoever else has set NOTIFY_SOCKET. */
#ifndef ROOST_NET_SUPERVISOR_NOTICE_H
#define ROOST_NET_SUPERVISOR_NOTICE_H

/* Send a line of sd_notify(3), such as "READY=1". Nobody has to listen. Any thread. */
void supervisor_tell(const char *line);
/* Ask the supervisor to keep a copy of FD, in the place of an earlier one, and to pass it to the next process. */
void supervisor_store(int fd);

#endif
