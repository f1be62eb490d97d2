<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Tessera</short>
  <description>A host of the image library Tessera. Clients use port 9292, and the other hosts use all three ports.</description>
  <port protocol="tcp" port="9292"/>
  <port protocol="tcp" port="9293"/>
  <port protocol="tcp" port="9294"/>
</service>
