stonith_admin -R f1 -a fence_test -o does=torrent -o pcmk_host_list=n1
stonith_admin -F n1 -t 60
grep VmHWM "/proc/$(pgrep -x fenced)/status"
mkdir -p /var/lib/pacemaker/lrm/secrets/f1
printf 'geheim\n' > /var/lib/pacemaker/lrm/secrets/f1/passwd
printf geheim | md5sum | cut -c 1-32 > /var/lib/pacemaker/lrm/secrets/f1/passwd.sign
stonith_admin -K -a fence_test -v f1 -o passwd=lrm://
grep -o 'passwd=geheim' /tmp/told
