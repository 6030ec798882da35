stonith_admin -L
stonith_admin -Q f1
stonith_admin -R f1 -a fence_test -o pcmk_host_list=n1,n2 -o ip=x
stonith_admin -L
stonith_admin -L --output-as=xml
stonith_admin -Q f1
stonith_admin -l n1
stonith_admin -l n3
stonith_admin -R f2 -a fence_test
stonith_admin -l n2
stonith_admin -s f2
stonith_admin -s f2 --output-as=xml
stonith_admin -s f9
stonith_admin -D f2
stonith_admin -D f2
stonith_admin -L
stonith_admin -R f3 -a fence_dummy -o type=file -o status_file=/tmp/s -o pcmk_host_list=n4
stonith_admin -Q f3
stonith_admin -F n4 -t 10
