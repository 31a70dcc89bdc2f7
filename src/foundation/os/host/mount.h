/* What the options of a mount say about its files. */
#ifndef CAIRN_OS_HOST_MOUNT_H
#define CAIRN_OS_HOST_MOUNT_H

#define CAIRN_FS_CEPH 0x00c36400U

/* The hosts on which the locks of fcntl(2) on a file take effect. */
typedef enum cairn_lock_reach {
    CAIRN_LOCKS_UNKNOWN,   /* the file system does not tell */
    CAIRN_LOCKS_ABSENT,    /* the calls fail */
    CAIRN_LOCKS_ONE_HOST,  /* other hosts may use the file, and do not see them */
    CAIRN_LOCKS_EVERYWHERE /* all who can use the file */
} cairn_lock_reach;

cairn_lock_reach cairn_lock_reach_of(int fd);

#endif
