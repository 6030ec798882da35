<?xml version="1.0"?>
<!--
  Pacemaker 3's libraries, which sbd uses, convert every CIB to schema 4.0 in memory. This
  stylesheet removes the syntax that schema 4.0 refuses, so that they can read the state of nodes
  and resources. It does not preserve placement. Systole itself does not read the file: run
  "cibadmin" with its upgrade option to convert a CIB.
-->
<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
  <xsl:template match="@* | node()">
    <xsl:copy><xsl:apply-templates select="@* | node()"/></xsl:copy>
  </xsl:template>

  <!-- sbd needs none of these, and they may refer to elements that are removed below. -->
  <xsl:template match="constraints/* | acls | alerts | fencing-topology"/>
  <xsl:template match="configuration//*[@id-ref][not(self::operations)] | @id-ref"/>

  <xsl:template match="nvpair[not(@value)] | date_spec/@moon | node/@type[. = 'ping']"/>
  <xsl:template match="nvpair[@name = 'remove-after-stop' or @name = 'restart-type'
                              or @name = 'can_fail' or @name = 'role_after_failure'
                              or starts-with(@name, 'crmd-') or @value = 'poweroff']"/>
  <!-- A rule would be empty if it consisted of references. -->
  <xsl:template match="rule[.//@id-ref]" priority="1"/>

  <xsl:template match="master">
    <clone>
      <xsl:apply-templates select="@*"/>
      <meta_attributes id="{@id}-systole-promotable-set">
        <nvpair id="{@id}-systole-promotable" name="promotable" value="true"/>
      </meta_attributes>
      <xsl:apply-templates select="node()"/>
    </clone>
  </xsl:template>

  <xsl:template match="rkt"><podman><xsl:apply-templates select="@*"/></podman></xsl:template>

  <xsl:template match="@masters">
    <xsl:attribute name="promoted-max"><xsl:value-of select="."/></xsl:attribute>
  </xsl:template>

  <xsl:template match="@class[. = 'nagios' or . = 'upstart']">
    <xsl:attribute name="class">service</xsl:attribute>
  </xsl:template>
</xsl:stylesheet>
