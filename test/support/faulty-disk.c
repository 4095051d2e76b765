// For LD_PRELOAD: injects faults into the file calls below $FAULTY_DISK/data, and records what has become
// durable. faulty-disk.ts writes the rules and reads the journal. Both are files in $FAULTY_DISK, so they
// outlive the process.
//
//   rules       one a line: "ID OPERATION EFFECT ARGUMENT ONCE GLOB"
//   rule-ID     exists while the rule is active; for a write rule, its size is the free space
//   journal     one event a line: "EVENT OUTCOME INODE FROM TO PATH"
//   inodes/N    a hard link that keeps the contents of inode N, and its number, after an unlink
//
// The real calls are raw system calls. That needs no dlsym, which is unsafe while a sanitizer runtime starts.
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { kPathMax = 512, kRulesMax = 4096, kHoldPollUs = 2000 };

typedef struct {
  char path[kPathMax];  // relative to the data directory, which is "."
  struct stat stat;
} File;

typedef struct {
  char marker[32];
  long argument;
  int once;
} Rule;

static const char* control_path(char* out, const char* name) {
  snprintf(out, kPathMax, "%s/%s", getenv("FAULTY_DISK"), name);
  return out;
}

static int open_control(const char* name, int flags) {
  char path[kPathMax];
  return syscall(SYS_openat, AT_FDCWD, control_path(path, name), flags | O_CLOEXEC, 0644);
}

// Returns false if `absolute` is outside the data directory.
static int set_path(File* file, const char* absolute) {
  char root[kPathMax];
  if (getenv("FAULTY_DISK") == NULL) return 0;
  const size_t length = strlen(control_path(root, "data"));
  if (strncmp(absolute, root, length) != 0 || (absolute[length] != '/' && absolute[length] != 0)) return 0;
  const char* rest = absolute + length;
  while (rest[0] == '/' || (rest[0] == '.' && rest[1] == '/')) rest++;
  snprintf(file->path, kPathMax, "%s", rest[0] == 0 ? "." : rest);
  return 1;
}

static int find_by_fd(File* file, int fd) {
  char link[32], absolute[kPathMax] = {0};
  if (fstat(fd, &file->stat) != 0 || !(S_ISREG(file->stat.st_mode) || S_ISDIR(file->stat.st_mode))) return 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return readlink(link, absolute, kPathMax - 1) > 0 && set_path(file, absolute);
}

static int find_by_name(File* file, const char* name) {
  char cwd[kPathMax], absolute[2 * kPathMax];
  memset(&file->stat, 0, sizeof file->stat);
  if (name[0] == '/') return set_path(file, name);
  if (syscall(SYS_getcwd, cwd, sizeof cwd) < 0) return 0;
  snprintf(absolute, sizeof absolute, "%s/%s", cwd, name);
  return set_path(file, absolute);
}

// One write, so that the events of several threads do not interleave.
static void append_to_journal(const char* text, size_t size) {
  const int fd = open_control("journal", O_WRONLY | O_APPEND);
  if (fd < 0) return;
  syscall(SYS_write, fd, text, size);
  close(fd);
}

static void record(const char* event, const char* outcome, const File* file, long from, long to) {
  char line[kPathMax + 128];
  const unsigned long inode = file->stat.st_nlink == 0 ? 0 : file->stat.st_ino;
  append_to_journal(line, snprintf(line, sizeof line, "%s %s %lu %ld %ld %s\n", event, outcome, inode, from,
                                   to, file->path));
}

// Links the file `name` into inodes/, and returns its number, or 0 if it is gone.
static unsigned long keep_inode(int directory, const char* name) {
  char relative[64], temporary[kPathMax], kept[kPathMax];
  struct stat status;
  snprintf(relative, sizeof relative, "inodes/new-%ld", syscall(SYS_gettid));
  if (linkat(directory, name, AT_FDCWD, control_path(temporary, relative), AT_SYMLINK_FOLLOW) != 0) return 0;
  stat(temporary, &status);
  snprintf(relative, sizeof relative, "inodes/%lu", (unsigned long)status.st_ino);
  link(temporary, control_path(kept, relative));
  syscall(SYS_unlinkat, AT_FDCWD, temporary, 0);
  return status.st_ino;
}

static void keep_open_file(int fd, const File* file) {
  char link[32];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (file->stat.st_nlink == 1) keep_inode(AT_FDCWD, link);
}

static int find_rule(Rule* rule, const char* operation, const char* effect, const File* file) {
  char text[kRulesMax], path[kPathMax];
  const int fd = open_control("rules", O_RDONLY);
  if (fd < 0) return 0;
  const ssize_t size = read(fd, text, sizeof text - 1);
  close(fd);
  text[size < 0 ? 0 : size] = 0;
  char* rest;
  for (char* line = strtok_r(text, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
    char its_operation[32], its_effect[16];
    int id, glob;
    if (sscanf(line, "%d %31s %15s %ld %d %n", &id, its_operation, its_effect, &rule->argument, &rule->once,
               &glob) != 5)
      continue;
    if (strcmp(its_operation, operation) != 0 || strcmp(its_effect, effect) != 0) continue;
    snprintf(rule->marker, sizeof rule->marker, "rule-%d", id);
    if (fnmatch(line + glob, file->path, 0) == 0 && access(control_path(path, rule->marker), F_OK) == 0)
      return 1;
  }
  return 0;
}

// Returns false if the rule applies once and another thread was first.
static int claim(const Rule* rule) {
  char path[kPathMax];
  return !rule->once || syscall(SYS_unlinkat, AT_FDCWD, control_path(path, rule->marker), 0) == 0;
}

static void wait_if_slow(const char* operation, const char* event, const File* file) {
  Rule rule;
  char path[kPathMax];
  if (find_rule(&rule, operation, "delay", file) && claim(&rule)) usleep(rule.argument * 1000);
  if (!find_rule(&rule, operation, "hold", file)) return;
  control_path(path, rule.marker);
  if (rule.once) {
    // Only the first call is held, and it waits under another name.
    char held[kPathMax + 8];
    snprintf(held, sizeof held, "%s-held", path);
    if (syscall(SYS_renameat, AT_FDCWD, path, AT_FDCWD, held) != 0) return;
    strcat(path, "-held");
  }
  record(event, "held", file, 0, file->stat.st_size);
  while (access(path, F_OK) == 0) usleep(kHoldPollUs);
}

// Applies the rules for `operation`. Returns true, with errno set, if the call is to fail.
static int fails(const char* operation, const char* event, const File* file, long from, long to) {
  Rule rule;
  wait_if_slow(operation, event, file);
  if (!find_rule(&rule, operation, "fail", file) || !claim(&rule)) return 0;
  record(event, "failed", file, from, to);
  errno = rule.argument;
  return 1;
}

static int fails_by_name(const char* operation, const char* name) {
  File file;
  return find_by_name(&file, name) && fails(operation, operation, &file, 0, 0);
}

// ---- Syncs. They never reach the real disk: the journal decides what a power loss keeps.

static int sync_directory(int fd, const File* directory) {
  char* text = NULL;
  size_t size = 0;
  FILE* events = open_memstream(&text, &size);
  DIR* listing = fdopendir(syscall(SYS_openat, fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (struct dirent* entry; listing != NULL && (entry = readdir(listing)) != NULL;) {
    if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
    if (entry->d_type == DT_DIR) fprintf(events, "entry directory 0 0 0 %s\n", entry->d_name);
    const unsigned long inode = entry->d_type == DT_REG ? keep_inode(fd, entry->d_name) : 0;
    if (inode != 0) fprintf(events, "entry file %lu 0 0 %s\n", inode, entry->d_name);
  }
  if (listing != NULL) closedir(listing);
  fprintf(events, "directory-sync ok 0 0 0 %s\n", directory->path);
  fclose(events);
  const int error = fails("directory-sync", "directory-sync", directory, 0, 0) ? errno : 0;
  if (error == 0) append_to_journal(text, size);
  free(text);
  errno = error;
  return error == 0 ? 0 : -1;
}

// A sync makes only the bytes durable that were written before the call began.
static int sync_file(long number, const char* event, int fd) {
  File file;
  if (!find_by_fd(&file, fd)) return syscall(number, fd);
  if (S_ISDIR(file.stat.st_mode)) return sync_directory(fd, &file);
  keep_open_file(fd, &file);
  if (fails("sync", event, &file, 0, file.stat.st_size)) return -1;
  record(event, "ok", &file, 0, file.stat.st_size);
  return 0;
}

int fsync(int fd) { return sync_file(SYS_fsync, "fsync", fd); }
int fdatasync(int fd) { return sync_file(SYS_fdatasync, "fdatasync", fd); }

// Only a call that waits for the write-back reports errors. Success makes nothing durable, since the file's
// size is not written.
int sync_file_range(int fd, off64_t from, off64_t size, unsigned flags) {
  File file;
  if (!find_by_fd(&file, fd)) return syscall(SYS_sync_file_range, fd, from, size, flags);
  if ((flags & (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER)) == 0) return 0;
  const long to = size == 0 || from + size > file.stat.st_size ? file.stat.st_size : from + size;
  keep_open_file(fd, &file);
  if (fails("write-back", "sync_file_range", &file, from, to)) return -1;
  record("sync_file_range", "ok", &file, from, to);
  return 0;
}

// ---- Writes

// Takes up to `wanted` bytes from the free space of a full disk.
static size_t take_space(const File* file, size_t wanted) {
  Rule rule;
  struct stat space;
  if (!find_rule(&rule, "write", "fill", file)) return wanted;
  const int fd = open_control(rule.marker, O_WRONLY);
  if (fd < 0) return wanted;
  flock(fd, LOCK_EX);
  fstat(fd, &space);
  const size_t granted = (size_t)space.st_size < wanted ? (size_t)space.st_size : wanted;
  syscall(SYS_ftruncate, fd, space.st_size - granted);
  close(fd);
  return granted == 0 && !claim(&rule) ? wanted : granted;
}

// An `offset` of -1 is the file position.
static ssize_t write_parts(int fd, const struct iovec* parts, int count, off_t offset) {
  return offset < 0 ? syscall(SYS_writev, fd, parts, count)
                    : syscall(SYS_pwritev, fd, parts, count, offset, 0);
}

static ssize_t write_file(int fd, const struct iovec* parts, int count, off_t offset) {
  File file;
  size_t wanted = 0;
  if (!find_by_fd(&file, fd)) return write_parts(fd, parts, count, offset);
  for (int i = 0; i < count; i++) wanted += parts[i].iov_len;
  if (wanted == 0) return 0;
  const long from = (fcntl(fd, F_GETFL) & O_APPEND) ? file.stat.st_size
                    : offset < 0                    ? lseek(fd, 0, SEEK_CUR)
                                                    : offset;
  if (fails("write", "write", &file, from, from)) return -1;
  size_t granted = take_space(&file, wanted);
  if (granted == 0) {
    record("write", "failed", &file, from, from);
    errno = ENOSPC;
    return -1;
  }
  // The file may have been emptied by O_TRUNC.
  if (file.stat.st_size == 0) record("truncate", "ok", &file, 0, 0);
  if (from < file.stat.st_size) record("overwrite", "ok", &file, from, from + granted);
  if (granted == wanted) return write_parts(fd, parts, count, offset);
  struct iovec shortened[count];
  for (int i = 0; i < count; i++) {
    shortened[i] = parts[i];
    if (shortened[i].iov_len > granted) shortened[i].iov_len = granted;
    granted -= shortened[i].iov_len;
  }
  return write_parts(fd, shortened, count, offset);
}

ssize_t write(int fd, const void* data, size_t size) {
  return write_file(fd, &(struct iovec){(void*)data, size}, 1, -1);
}
ssize_t writev(int fd, const struct iovec* parts, int count) { return write_file(fd, parts, count, -1); }
ssize_t pwritev(int fd, const struct iovec* parts, int count, off_t offset) {
  return write_file(fd, parts, count, offset);
}
ssize_t pwrite(int fd, const void* data, size_t size, off_t offset) {
  return write_file(fd, &(struct iovec){(void*)data, size}, 1, offset);
}

ssize_t pread(int fd, void* data, size_t size, off_t offset) {
  File file;
  if (find_by_fd(&file, fd) && fails("read", "read", &file, offset, offset)) return -1;
  return syscall(SYS_pread64, fd, data, size, offset);
}

int ftruncate(int fd, off_t size) {
  File file;
  if (!find_by_fd(&file, fd)) return syscall(SYS_ftruncate, fd, size);
  if (fails("truncate", "truncate", &file, 0, size) || syscall(SYS_ftruncate, fd, size) != 0) return -1;
  record("truncate", "ok", &file, 0, size);
  return 0;
}

// ---- Directory entries

int open(const char* name, int flags, ...) {
  const int creates = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
  va_list rest;
  va_start(rest, flags);
  const int mode = creates ? va_arg(rest, int) : 0;
  va_end(rest);
  return creates && fails_by_name("create", name) ? -1 : syscall(SYS_openat, AT_FDCWD, name, flags, mode);
}

int truncate(const char* name, off_t size) {
  const int fd = open(name, O_WRONLY | O_CLOEXEC);
  if (fd < 0) return -1;
  const int result = ftruncate(fd, size);
  close(fd);
  return result;
}

int rename(const char* from, const char* to) {
  File file;
  if (fails_by_name("rename", to) || syscall(SYS_renameat, AT_FDCWD, from, AT_FDCWD, to) != 0) return -1;
  if (find_by_name(&file, to)) record("rename", "ok", &file, 0, 0);
  return 0;
}

int unlink(const char* name) {
  return fails_by_name("unlink", name) ? -1 : syscall(SYS_unlinkat, AT_FDCWD, name, 0);
}

#ifdef __GLIBC__
int open64(const char*, int, ...) __attribute__((alias("open")));
int truncate64(const char*, off64_t) __attribute__((alias("truncate")));
int ftruncate64(int, off64_t) __attribute__((alias("ftruncate")));
ssize_t pread64(int, void*, size_t, off64_t) __attribute__((alias("pread")));
ssize_t pwrite64(int, const void*, size_t, off64_t) __attribute__((alias("pwrite")));
ssize_t pwritev64(int, const struct iovec*, int, off64_t) __attribute__((alias("pwritev")));
#endif
