stonith_admin -R f1 -a fence_test -o action=off -o pcmk_host_list=n1
stonith_admin -B n1 -t 10
stonith_admin -R f1 -a fence_test -o action=cut -o pcmk_off_action=off -o pcmk_host_list=n1
stonith_admin -B n1 -t 10
stonith_admin -F n1 -t 10
stonith_admin -R f1 -a fence_test -o action=reboot -o pcmk_host_list=n1
stonith_admin -B n1 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_on_action=off -o pcmk_host_list=n1
stonith_admin -U n1 -t 10
stonith_admin -R f1 -a fence_test -o nodename=x -o nodeid=7 -o pcmk_host_list=n1
stonith_admin -B n1 -t 10
stonith_admin -R f1 -a fence_test -o plug=own -o pcmk_host_list=n1
stonith_admin -B n1 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_host_argument=NONE -o CRM_meta_x=1 -o crm_feature_set=3 -o method=onoff -o pcmk_foo=1 -o pcmk_host_list=n1
stonith_admin -B n1 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_off_retries=-3 -o does=fail -o pcmk_host_list=n1
stonith_admin -F n1 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_action_limit=-5 -o pcmk_off_timeout=-5 -o pcmk_host_list=n1
stonith_admin -F n1 -t 10
stonith_admin -R f1 -a fence_test -o pcmk_host_check=status -o pcmk_status_action=monitor
stonith_admin -l zz
sort /tmp/told | uniq -c
stonith_admin -R f1 -a fence_test -o does=many -o pcmk_host_check=dynamic-list
stonith_admin -l alias77
stonith_admin -s f1 | tail -2
stonith_admin -F n9876 -t 10
stonith_admin -L --text-fancy
stonith_admin -R f1 -a fence_test -o pcmk_host_list=n1
stonith_admin -s f1 --text-fancy
stonith_admin -H n1 --text-fancy
stonith_admin -H n1 -q
stonith_admin -h 1 -n
stonith_admin -h n1 -n
stonith_admin -F ''
stonith_admin -F n1 -t abc
stonith_admin -F n1 --timeout=abc
stonith_admin -R f1 -a fence_test -o =x
stonith_admin -R f1 -a fence_test -o a=
stonith_admin -r @n.* -i 2 -v a -v b
stonith_admin -r n1 -i 1 -v a --output-as=xml
stonith_admin -d @n.* -i 2
